/** The styles of the editor. The page's stylesheet does not apply in a shadow root, but its color variables do. */
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
import { EditorView } from '@codemirror/view';
import { tags } from '@lezer/highlight';

const tint = (color: string, percent: number): string => `color-mix(in srgb, var(--${color}) ${percent}%, transparent)`;
const BORDER = '1px solid var(--line)';
const SANS = 'system-ui, sans-serif';
const control = {
  margin: '0',
  padding: '0.2rem 0.5rem',
  border: `1px solid ${tint('quiet', 60)}`,
  borderRadius: '5px',
  background: 'var(--panel)',
  color: 'inherit',
  font: 'inherit',
};
const underline = (color: string) => ({
  backgroundImage: 'none',
  textDecoration: `underline wavy var(--${color}) 1px`,
  textDecorationSkipInk: 'none',
  textUnderlineOffset: '3px',
});
const changed = (color: string) => ({ backgroundColor: tint(color, 8), boxShadow: `inset 3px 0 var(--${color})` });

const layout = EditorView.theme({
  '&': { height: '100%', fontSize: '13px' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '1.55' },
  '& .cm-content': { caretColor: 'var(--ink)' },
  '.cm-line': { padding: '0 0.75rem 0 0.5rem' },
  '.cm-gutters': { border: 'none', backgroundColor: 'var(--panel)', color: 'var(--quiet)' },
  '.cm-lineNumbers .cm-gutterElement': { minWidth: '2.25rem' },
  '.cm-foldGutter .cm-gutterElement': { padding: '0 0.15rem', opacity: '0.55' },
  '.cm-activeLineGutter': { backgroundColor: 'var(--raised)', color: 'var(--ink)' },
  '.cm-addedLine': changed('good'),
  '.cm-changedLine': changed('warn'),
  '.cm-afterRemovedLine': { boxShadow: 'inset 0 2px var(--bad)' },
  '.cm-pem, .cm-foldPlaceholder': {
    padding: '0 0.4em',
    border: BORDER,
    borderRadius: '4px',
    backgroundColor: 'var(--raised)',
    color: 'var(--quiet)',
    fontFamily: SANS,
    cursor: 'pointer',
  },
  '.cm-specialChar': { color: 'var(--bad)' },
  '&.cm-focused .cm-matchingBracket': { backgroundColor: tint('accent', 20) },
  '.cm-lintRange-error': underline('bad'),
  '.cm-lintRange-warning': underline('warn'),
  '.cm-diagnostic': { padding: '0.4rem 0.6rem' },
  '.cm-diagnostic-error': { borderLeft: '3px solid var(--bad)' },
  '.cm-diagnostic-warning': { borderLeft: '3px solid var(--warn)' },
  '.cm-searchMatch': { backgroundColor: tint('warn', 14), outline: `1px solid ${tint('warn', 50)}` },
  '.cm-searchMatch-selected': { outline: '2px solid var(--warn)' },
  '.cm-panels': { zIndex: '1', backgroundColor: 'var(--ground)', color: 'var(--ink)', fontFamily: SANS },
  '.cm-panels-top': { borderBottom: BORDER },
  '.cm-panels-bottom': { borderTop: BORDER },
  '.cm-panel.cm-search': {
    padding: '0.3rem 2rem 0.3rem 0.5rem',
    // It selects all matches, but the editor has only one selection.
    '& [name=select]': { display: 'none' },
    '& label::first-letter, & button::first-letter': { textTransform: 'uppercase' },
    '& label': { display: 'inline-block', fontSize: 'inherit' },
    '& input[type=checkbox]': { verticalAlign: 'middle', accentColor: 'var(--accent)' },
    '& [name=close]': { top: '0.4rem', width: '1.5rem', height: '1.5rem', color: 'inherit', cursor: 'pointer' },
  },
  '.cm-textfield': { ...control, width: 'min(14rem, 40%)' },
  '.cm-button': { ...control, cursor: 'pointer', '&:active': { background: 'var(--raised)' } },
  '.cm-tooltip': {
    maxWidth: 'min(28rem, 90vw)',
    border: BORDER,
    borderRadius: '5px',
    backgroundColor: 'var(--panel)',
    boxShadow: '0 0.25rem 1rem rgb(0 0 0 / 20%)',
    fontFamily: SANS,
  },
  '.cm-tooltip-section:not(:first-child)': { borderTop: BORDER },
  '.cm-tooltip.cm-tooltip-autocomplete > ul': {
    maxWidth: '100%',
    maxHeight: '16em',
    fontFamily: 'var(--mono)',
    '& > li': { display: 'flex', gap: '1.5rem', justifyContent: 'space-between', padding: '0.2rem 0.6rem' },
    '& > li[aria-selected]': { backgroundColor: 'var(--accent)', color: 'var(--on-accent)' },
    '& > li:not([aria-selected]) .cm-completionDetail': { color: 'var(--quiet)' },
  },
  '.cm-completionDetail': { fontFamily: SANS, fontStyle: 'normal' },
  '.cm-completionMatchedText': { fontWeight: 'bold', textDecoration: 'none' },
  '.cm-tooltip.cm-completionInfo': { padding: '0' },
  '.cm-description': { padding: '0.4rem 0.6rem', whiteSpace: 'pre-line', '& code': { font: '0.92em var(--mono)' } },
});

const colors = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--accent)' },
  { tag: tags.comment, color: 'var(--quiet)', fontStyle: 'italic' },
  { tag: [tags.punctuation, tags.meta], color: 'var(--quiet)' },
  { tag: [tags.labelName, tags.typeName], color: 'var(--warn)' },
]);

export const theme = [layout, syntaxHighlighting(colors)];
