<?php
// The application for PHP-FPM. real-backend.ts describes the files in its folder.
$folder = $_SERVER['BACKEND_FOLDER'];
$path = $_SERVER['REQUEST_URI'];
// A session exists only on the server that has started it, whose port is its value.
$server = $_SERVER['SERVER_PORT'];
if ($path === '/login') {
    setcookie('session', $server);
} elseif ($path !== '/ready') {
    [$slowdown, $errorRatio] = explode(' ', file_get_contents("$folder/behavior"));
    $fails = mt_rand() / (mt_getrandmax() + 1) < $errorRatio;
    // A one-time link that fails at once is not used up, so a retry does not run it twice.
    if (!$fails || !str_starts_with($path, '/confirm/')) {
        file_put_contents("$folder/journal", "$_SERVER[REQUEST_METHOD] $path\n", FILE_APPEND);
    }
    if ($fails) {
        http_response_code(500);
    } else {
        // The visitor loses this request and logs in again, which takes as long as the page.
        if (($_COOKIE['session'] ?? $server) !== $server) {
            http_response_code(401);
            setcookie('session', $server);
        }
        $sleepMs = $_SERVER['HTTP_X_WORK_MS'] * $slowdown;
        $dueMs = hrtime(true) / 1e6 + $sleepMs;
        usleep((int) ($sleepMs * 1000));
        file_put_contents("$folder/journal", sprintf("%.2f\n", hrtime(true) / 1e6 - $dueMs), FILE_APPEND);
    }
}
header('Content-Length: 2');
echo 'ok';
