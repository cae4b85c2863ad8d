"""The application for gunicorn. real-backend.ts describes the files in its working directory."""
import os
import random
import time

journal = os.open("journal", os.O_WRONLY | os.O_APPEND)


def app(environ, start_response):
    environ["wsgi.input"].read()
    status = "200 OK"
    if environ["PATH_INFO"] != "/ready":
        os.write(journal, f"{environ['REQUEST_METHOD']} {environ['PATH_INFO']}\n".encode())
        with open("behavior") as behavior:
            slowdown, error_ratio = map(float, behavior.read().split())
        if random.random() < error_ratio:
            status = "500 Internal Server Error"
        else:
            seconds = float(environ["HTTP_X_WORK_MS"]) * slowdown / 1000
            due = time.monotonic() + seconds
            time.sleep(seconds)
            os.write(journal, f"{(time.monotonic() - due) * 1000:.2f}\n".encode())
    start_response(status, [("Content-Length", "2")])
    return [b"ok"]
