"""MQTT clients of paho. Argument: the role, which is one of the functions below."""

import itertools
import os
import queue
import sys
import threading
import time

import paho.mqtt.client as mqtt
from report import PAUSE, new_jobs, now, say

PORTS = [int(port) for port in os.environ["MQTT_PORTS"].split(",")]
# nats-server 2.10 delivers no message of QoS 2 to a session that has reconnected, so there subscribers ask for QoS 1.
SUBSCRIBED_QOS = 1 if os.environ["SERVER_VERSION"].startswith("2.10") else 2


def client_of(name, persistent=False, topic=None, on_subscribed=lambda: None, server=0):
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, name, clean_session=not persistent)
    if topic:
        # As paho's manual advises, so that a new session has its subscription too.
        client.on_connect = lambda *_: client.subscribe(topic, SUBSCRIBED_QOS)
        client.on_subscribe = lambda *_: on_subscribed()
        client.on_message = lambda _client, _data, message: say("done", message.payload.decode())
    client.connect_async("127.0.0.1", PORTS[server % len(PORTS)])
    client.loop_start()
    return client


def leave(client):
    client.disconnect()
    client.loop_stop()


def worker():
    client_of("worker", persistent=True, topic="jobs/worker", on_subscribed=lambda: say("ready"), server=1)
    threading.Event().wait()


def enrol():
    """Makes the persistent session that then stays offline, and the retained messages."""
    subscribed = threading.Event()
    client = client_of("sleeper", persistent=True, topic="jobs/sleeper", on_subscribed=subscribed.set)
    subscribed.wait()
    for job in itertools.islice(new_jobs(), 20):
        sent = now()
        client.publish(f"settings/{job}", f"retained-{job}", qos=1, retain=True).wait_for_publish()
        say("accepted", f"retained-{job}", sent)
    leave(client)


def wake():
    """The offline session returns, and a new client asks for the retained messages."""
    client_of("sleeper", persistent=True, topic="jobs/sleeper", on_subscribed=lambda: say("ready"))
    client_of("newcomer", topic="settings/+", server=2)
    threading.Event().wait()


def visit():
    """Clean sessions come and go. Each stays for about two seconds, so every backup has some."""
    visitors = []
    for number in itertools.count():
        visitors.append(client_of(f"visitor-{number}", topic="news", server=number))
        if len(visitors) > 2:
            leave(visitors.pop(0))
        time.sleep(1)


def producer():
    # With a reused client ID, the server could deliver an unfinished QoS 2 message instead of a new one.
    client = client_of(f"gateway-{os.getpid()}")
    acknowledged = queue.Queue()
    client.on_publish = lambda _client, _data, mid, *_: acknowledged.put(mid)
    threading.Thread(target=visit, daemon=True).start()
    say("ready")
    waiting = {}
    for job, (topic, qos) in zip(new_jobs(), itertools.cycle(itertools.product(["worker", "sleeper"], [1, 2]))):
        # After a reconnect, paho sends again what was not acknowledged.
        if client.is_connected():
            job, sent = f"{topic}-qos{qos}-{job}", now()
            waiting[client.publish(f"jobs/{topic}", job, qos).mid] = (job, sent)
        time.sleep(PAUSE)
        while not acknowledged.empty():
            say("accepted", *waiting.pop(acknowledged.get()))


{role.__name__: role for role in (worker, enrol, wake, producer)}[sys.argv[1]]()
