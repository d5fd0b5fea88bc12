"""Holds a lock through the HTTP API. Needs Python 3.11 or later and no packages.

    python3 hold_lock.py URL[,URL...] NAME [WORK_SECONDS [TTL_SECONDS]]

Set COORDINATOR_TOKEN if the server requires an access token. The exit code is 1 if the lock is not acquired or is lost.
"""
import json
import os
import sys
import threading
import time
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import Request, urlopen


class LockLost(Exception):
    pass


def now():
    """Returns monotonic seconds. Linux's CLOCK_BOOTTIME also advances while the machine sleeps."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


class Lock:
    """An exclusive lock with its own session. Use each instance in one `with` statement."""

    def __init__(self, urls, name, ttl=10, wait=60):
        self.urls = [url.strip().rstrip("/") for url in urls.split(",")]
        self.name, self.ttl, self.wait = name, ttl, wait
        self._server = 0
        self.token = None
        self._lost = None
        self._closed = threading.Event()

    def __enter__(self):
        # A session whose response is lost holds nothing and expires.
        session, sent = self._call("POST", "sessions", {"ttlSeconds": self.ttl, "namespace": self.name.split("/")[0]}, now() + 15, 5)
        self._session = session["sessionId"]
        self._extend(sent)
        # The session also needs keep-alives while it waits for the lock.
        threading.Thread(target=self._keep_alive, daemon=True).start()
        try:
            # With a request ID, a retry on any server continues the same wait or returns its result.
            request = {"sessionId": self._session, "requestId": 1, "waitSeconds": self.wait}
            grant, _ = self._call("POST", f"locks/{quote(self.name, safe='')}/acquire", request, now() + self.wait + 10, self.ttl)
            self.token = grant["token"]
            self.check()
        except BaseException:
            # The lock may have been granted although the request failed.
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        """Closes the session, which releases the lock."""
        self._closed.set()
        self._lost = self._lost or "it was released"
        try:
            self._call("DELETE", f"sessions/{self._session}", None, now() + self.ttl / 2, self.ttl / 3)
        except (OSError, HTTPException) as error:
            print(f"The session was not closed, but it will expire: {error}", file=sys.stderr)

    def check(self):
        """Raises LockLost if the lock may be lost. Call it before each step of the work."""
        if not self._is_alive():
            raise LockLost(f"Lock '{self.name}' was lost: {self._lost}.")

    def _is_alive(self):
        if not self._lost and now() >= self._deadline:
            self._lost = "the server did not confirm it in time"
        return not self._lost

    def _extend(self, sent):
        # The server's TTL starts after the request was sent, however late the response arrives. The margin covers
        # clock drift.
        self._deadline = sent + self.ttl * 0.99 - 0.02

    def _keep_alive(self):
        while not self._closed.wait(self.ttl / 5) and self._is_alive():
            # Read the token first. A response can omit a grant that arrives after the keep-alive is sent.
            token = self.token
            try:
                response, sent = self._call("POST", f"sessions/{self._session}/keepalive", None, self._deadline, self.ttl / 3)
            except (OSError, HTTPException, ValueError) as error:
                if self._closed.is_set():
                    return
                print(f"A keep-alive failed: {error}", file=sys.stderr)
                if getattr(error, "problem", None) == "SessionNotFound":
                    self._lost = "its session ended"
                continue
            if "holdings" not in response:
                continue  # The grant is unconfirmed, so the deadline stays.
            grants = [(grant["kind"], grant["name"], grant["token"]) for grant in response["holdings"]]
            if token is not None and ("lock", self.name, token) not in grants:
                self._lost = "the server revoked it"
            elif self._is_alive():
                self._extend(sent)

    def _call(self, method, path, body, until, timeout):
        """Tries the servers in turn until a deadline. Returns the response and the time when its request was sent."""
        server = self._server
        while True:
            sent = now()
            try:
                response = self._send(self.urls[server], method, path, body, timeout)
                self._server = server
                return response, sent
            except (OSError, HTTPException) as error:
                if now() >= until or (isinstance(error, HTTPError) and error.code < 500):
                    raise
            server = (server + 1) % len(self.urls)
            time.sleep(0.1)

    @staticmethod
    def _send(url, method, path, body, timeout):
        headers = {"Content-Type": "application/json"}
        if access_token := os.environ.get("COORDINATOR_TOKEN"):
            headers["Authorization"] = f"Bearer {access_token}"
        request = Request(f"{url}/v1/{path}", body and json.dumps(body).encode(), headers, method=method)
        try:
            with urlopen(request, timeout=timeout) as response:
                return json.load(response)
        except HTTPError as error:
            if error.headers.get_content_type() == "application/problem+json":
                problem = json.load(error)
                error.problem, error.msg = problem["code"], f"{problem['code']}: {problem['detail']}"
            raise


def main(urls, name, work_seconds=30, ttl_seconds=10):
    with Lock(urls, name, float(ttl_seconds)) as lock:
        end = now() + float(work_seconds)
        while now() < end:
            lock.check()
            # The process can pause after the check. Send the token with every write, so the resource can reject it:
            #   UPDATE orders SET state = :state, fence = :token WHERE id = :id AND fence <= :token
            print(f"Writing with fencing token {lock.token}", flush=True)
            time.sleep(0.5)
        lock.check()
    print("Done")


if __name__ == "__main__":
    if not 3 <= len(sys.argv) <= 5:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except (LockLost, OSError, HTTPException) as failure:
        sys.exit(str(failure))
