/** Runs Paho's MQTT client over WebSockets against Mosquitto. */
import { it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { has, hasPython, PYTHON } from '../tools.ts';
import { Client, serve, testScratch } from './programs.ts';
import { runScenario, type Session } from './scenario.ts';

/** Keeps one subscription, and publishes to it over a new connection for each line of input. It never reconnects. */
const CLIENT = `
import os, sys
import paho.mqtt.client as mqtt

def run_until(condition, *clients):
    while not condition():
        for client in clients: assert client.loop(0.01) == mqtt.MQTT_ERR_SUCCESS

def connect():
    client = mqtt.Client(transport='websockets')
    client.tls_set(sys.argv[2])
    client.connect('localhost', int(sys.argv[1]))
    run_until(client.is_connected, client)
    return client

events = []
subscriber = connect()
subscriber.on_subscribe = lambda *arguments: events.append('subscribed')
subscriber.on_message = lambda client, data, message: events.append(message.payload)
subscriber.subscribe('news', qos=1)
run_until(lambda: events, subscriber)
for line in sys.stdin:
    events.clear()
    publisher = connect()
    payloads = [os.urandom(size) for size in (10, 200, 20_000)]
    sent = [publisher.publish('news', payload, qos=1) for payload in payloads]
    run_until(lambda: len(events) >= len(sent) and sent[-1].is_published(), publisher, subscriber)
    assert events == payloads
    publisher.disconnect()
    print(line, end='', flush=True)
subscriber.disconnect()
`;

it('keeps an MQTT subscription over WebSockets through a change, a drain and the age limit', async ({ skip }) => {
  skip(!has('mosquitto') || !hasPython('paho'), 'needs Mosquitto and Paho');
  const [port = 0, serverPort = 0, plainPort = 0] = await freePorts(3);
  // Mosquitto 2.0.11 does not start if all its listeners are for WebSockets.
  const settings = `allow_anonymous true
listener ${plainPort} 127.0.0.1
listener ${serverPort} 127.0.0.1
protocol websockets
socket_domain ipv4
`;
  await serve('mosquitto', ['-c', testScratch().file('mosquitto.conf', settings)], serverPort);
  const open = async (caFile: string): Promise<Session> => {
    const client = Client.start(PYTHON, ['-c', CLIENT, String(port), caFile]);
    await client.echo('first');
    return { step: (id) => client.echo(id), close: () => client.finish() };
  };
  await runScenario({ front: { port }, backend: `127.0.0.1:${serverPort}`, connectionsCount: 1, open });
});
