"""Writes the content of a fixture through the HTTP API, and records the release's responses."""
import datetime
import hashlib
import http.client
import json
import time

OPERATOR_TOKEN = "the-operator-token-of-the-fixtures"
DAY = 86400


def until(condition, description):
    deadline = time.monotonic() + 120
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(description)
        time.sleep(0.1)
    return result


class Api:
    def __init__(self, port, base="", token=None):
        self.port, self.base, self.token = port, base, token

    def start(self, method, path, body=None, token=None):
        headers = {"Content-Type": "text/plain" if isinstance(body, str) else "application/json"} if body is not None else {}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        connection.request(method, self.base + path, text and text.encode(), headers)
        return connection

    def send(self, method, path, body=None, token=None):
        response = self.start(method, path, body, token).getresponse()
        return response.status, response.read()

    def call(self, method, path, body=None):
        status, content = self.send(method, f"/v1/{path}", body, self.token)
        if status >= 300:
            raise RuntimeError(f"{method} {path} returned {status}: {content.decode()}")
        return json.loads(content) if content else None

    def get(self, path):
        return self.call("GET", path)

    def post(self, path, **fields):
        return self.call("POST", path, fields)

    def put(self, key, value):
        return self.call("PUT", f"config/{key}", value)["revision"]

    def succeeds(self, method, path, body=None):
        try:
            return self.send(method, path, body, self.token)[0] < 300
        except OSError:
            return False

    @property
    def level(self):
        return self.get("groups/0/peers")["featureLevel"]


class Round:
    """One pass of writes. Each release that runs a cluster adds a round, whose names contain the round's number."""

    def __init__(self, api, notes, is_application):
        self.api, self.notes, self.is_application, self.level = api, notes, is_application, api.level
        notes["rounds"] = self.number = notes.get("rounds", 0) + 1

    def write(self):
        """Writes everything twice, so that both the snapshot and the log after it contain every kind of data."""
        self._write_all(f"{self.number}s")
        if not self.is_application:
            if self.level >= 14:
                self._write_large_values()
            self._replace_peers()
        self._write_all(f"{self.number}l")

    def _write_all(self, tag):
        owner, other = self._session("owner"), self._session("other")
        self._write_settings(tag, owner)
        self._write_locks(tag, owner, other)
        self._write_other_grants(tag, owner, other)
        if self.level >= 7:
            self._write_access(tag)
        if self.level >= 10:
            self._write_rollouts(tag)
            self._write_jobs(tag, owner)
        self._write_expiry(tag, owner)

    def _session(self, metadata):
        session = self.api.post("sessions", ttlSeconds=DAY, metadata=metadata)["sessionId"]
        self._query(f"sessions/{session}")
        return session

    def _query(self, path, token=None):
        self.notes.setdefault("queries", []).append({"path": f"/v1/{path}", "token": token})

    def _wait(self, path, verb, session, request, **fields):
        body = dict(sessionId=session, requestId=request, waitSeconds="unbounded", concurrent=True, **fields)
        connection = self.api.start("POST", f"/v1/{path}/{verb}", body, self.api.token)
        until(lambda: any(waiter["sessionId"] == session for waiter in self.api.get(path)["waiters"]), f"{path} has a waiter")
        connection.close()  # A wait with a request ID stays queued.

    def _write_settings(self, tag, owner):
        api, app = self.api, f"app/{tag}/"
        # The cluster's first revisions exist only to be compacted, one in each pass.
        if "compactable" not in self.notes:
            self.notes["compactable"] = [api.put("compacted", str(n)) for n in range(7)][1:]
        api.put(app + "colour", "green")
        revisions = [api.put(app + "size", "10"), api.put(app + "colour", "blue"), api.put(app + "%C3%BCmlaut", "grün")]
        revisions.append(api.call("DELETE", f"config/{app}size")["revision"])
        api.post("txn", compare=[{"key": app + "size", "exists": False}],
                 then=[{"put": app + "a", "value": "1"}, {"put": app + "binary", "valueBase64": "AP+A"}])
        api.call("PUT", f"config/{app}bound?sessionId={owner}&bindSession=true", "here")
        revisions.append(api.put(app + "undone/key", "before"))
        api.put(app + "undone/key", "after")
        api.post("config/rollback", prefix=app + "undone/", revision=revisions[-1])
        api.post("config/compact", revision=self.notes["compactable"].pop(0))
        for revision in revisions:
            self._query(f"config?prefix={app}&revision={revision}")

        api.put(f"secrets/{tag}/password", "first secret")
        revision = api.put(f"secrets/{tag}/password", "second secret")
        api.put(f"SECRETS__{tag}", "another spelling")
        self._query(f"config/secrets/{tag}/password")
        self._query(f"config/secrets/{tag}/password?revision={revision - 1}")
        self._query(f"config/SECRETS__{tag}")

        # An erasure discards the log, so the second pass must not repeat it.
        if self.level >= 13 and tag.endswith("s"):
            api.put(app + "erased", "old")
            api.put(app + "erased", "new")
            api.post("config-history/erase", key=app + "erased")

    def _write_large_values(self):
        """Makes the state large enough for a compressed snapshot."""
        for key in ("large/1", "large/2"):
            if not self.api.succeeds("GET", f"/v1/config/{key}"):
                self.api.put(key, f"The value of {key}. " * 25000)
                self._query(f"config/{key}")

    def _write_locks(self, tag, owner, other):
        api, lock = self.api, f"locks/orders/{tag}/"
        api.post(lock + "contended/acquire", sessionId=owner, requestId=1, label="the holder")
        self._wait(lock + "contended", "acquire", other, 1)
        api.post(lock + "contended/request-release", reason="please")
        api.post(lock + "shared/acquire", sessionId=owner)
        api.post(lock + "shared/downgrade", sessionId=owner)
        api.post(lock + "shared/acquire", sessionId=other, mode="shared")
        self._wait(lock + "shared", "acquire", third := self._session("third"), 1)
        api.post(f"sessions/{third}/cancel-wait", requestId=1)
        api.call("DELETE", f"sessions/{third}")
        api.post(lock + "passed/acquire", sessionId=owner)
        api.post(lock + "passed/release", sessionId=owner)
        api.post(lock + "passed/acquire", sessionId=other, lockDelaySeconds=60)
        api.post(lock + "forced/acquire", sessionId=other)
        api.post(lock + "forced/force-release", reason="as an operator")
        api.post(lock + "both/acquire", sessionId=owner, also=[{"kind": "lock", "name": f"orders/{tag}/also"}])
        for _ in range(2):
            api.post(lock + "reentered/acquire", sessionId=owner, reentrant=True)
        if self.level >= 6:
            api.post(lock + "upgradeable/acquire", sessionId=owner, mode="upgradeable")
        if self.level >= 10:
            api.post(lock + "at-least/acquire", sessionId=owner, atLeastSeconds=3600)
            api.post("groups/0/end-hold-back", formerHoldersStopped=True)

    def _write_other_grants(self, tag, owner, other):
        api, election = self.api, f"elections/scheduler/{tag}"
        api.post(f"semaphores/build/{tag}/acquire", sessionId=owner, permits=2, limit=5)
        if self.level >= 4:
            api.post(f"semaphores/build/{tag}/set-limit", limit=7)

        api.post(election + "/campaign", sessionId=other, value="host-2")
        self._wait(election, "campaign", owner, 2, value="host-1")
        api.post(election + "/hand-over", sessionId=other, toSessionId=owner)
        api.post(election + "/proclaim", sessionId=owner, value="host-1, ready")
        self._wait(election, "campaign", other, 2, value="host-2")

        lease = api.post(f"leases/nightly/{tag}/acquire", owner="job-7", ttlSeconds=DAY)["leaseId"]
        api.post(f"leases/nightly/{tag}/renew", leaseId=lease)
        lease = api.post(f"leases/released/{tag}/acquire", ttlSeconds=DAY)["leaseId"]
        api.post(f"leases/released/{tag}/release", leaseId=lease)

    def _write_access(self, tag):
        api = self.api
        roles = [{"name": "all", "grants": [{"permissions": ["read", "write", "hold", "force", "observe", "administer"], "prefix": ""}]},
                 {"name": f"shop-{tag}", "grants": [{"permissions": ["read"], "kinds": ["config"], "prefix": "shop/"}]}]
        bindings = [{"role": "all", "everybody": True}, {"role": f"shop-{tag}", "groups": ["services"]}]
        quotas = [{"prefix": "app/", "holdings": 50, "keys": 1000}]
        api.call("PUT", "access", dict(enabled=not self.is_application, roles=roles, bindings=bindings, quotas=quotas))
        kept, revoked = (api.post("access/tokens", identity=f"{name}-{tag}", groups=["services"]) for name in ("kept", "revoked"))
        api.call("DELETE", f"access/tokens/{revoked['tokenId']}")
        if not self.is_application:
            self._query("access/me", kept["token"])
            self._query("locks/orders/1s/contended", revoked["token"])

    def _write_rollouts(self, tag):
        for name, end in (("open", None), ("published", "publish"), ("dropped", "drop")):
            prefix = f"app/{tag}/{name}/"
            self.api.put(prefix + "colour", "green")
            self.api.post("releases", prefix=prefix, first="canary", unchecked=True, changes=[{"put": prefix + "colour", "value": "red"}])
            if end:
                self.api.post(f"releases/{end}", prefix=prefix)
        prefix = f"secrets/{tag}/rollout/"
        self.api.post("releases", prefix=prefix, first="canary", unchecked=True, changes=[{"put": prefix + "key", "value": "a secret"}])

    def _write_jobs(self, tag, owner):
        api, job = self.api, f"jobs/billing/{tag}"
        hour = datetime.datetime.now(datetime.timezone.utc).replace(minute=0, second=0, microsecond=0)
        due = [(hour - datetime.timedelta(hours=hours)).strftime("%Y-%m-%dT%H:%M:%SZ") for hours in range(5, -1, -1)]
        version = api.post(job + "/schedule", sessionId=owner, schedule="0 * * * *", firstDueAt=due[0])["scheduleVersion"]
        details = dict(exceptionType="System.IO.IOException", stackTrace="at Print()") if self.level >= 14 else {}
        ends = [dict(outcome="succeeded"), dict(outcome="failed", message="no printer", **details),
                dict(outcome="failed", message="no paper"), dict(outcome="stopped")]
        for at, end in zip(due, ends):
            api.post(job + "/start", sessionId=owner, scheduleVersion=version, dueAt=at, label="host-1")
            if end["outcome"] == "stopped" and self.level >= 14:
                api.post(job + "/stop")
            api.post(job + "/end", sessionId=owner, **end)
        api.post(job + "/start", sessionId=owner, scheduleVersion=version, dueAt=due[4], label="still running", againIfLost=True)
        api.post(job + "/pause")
        api.post(job + "/run-now")
        if self.level >= 11:
            api.post(job + "/rerun", dueAt=due[1])
        if self.level >= 14:
            api.post(job + "/dismiss", dueAt=due[2])
        if self.level >= 15:
            api.post(job + "/rerun", dueAt=due[0])
            api.post(job + "/cancel-waiting", dueAt=due[0])
        self._query(job)

        if self.is_application:
            self._run_hosted_job()

    def _run_hosted_job(self):
        api, job = self.api, "jobs/shop/leap-day"
        until(lambda: api.succeeds("GET", f"/v1/{job}"), "the application has registered its job")
        succeeded = lambda: sum(run.get("outcome") == "succeeded" for run in api.get(job)["runs"])
        before = succeeded()
        api.post(job + "/run-now")
        until(lambda: succeeded() > before, "the application has run its job")

    def _write_expiry(self, tag, owner):
        api, lock = self.api, f"locks/orders/{tag}/expired"
        api.post(f"sessions/{owner}/keepalive")
        api.post(lock + "/acquire", sessionId=owner, maxHoldSeconds=0.5)
        until(lambda: not api.succeeds("GET", f"/v1/{lock}"), "the lock has expired")

    def _replace_peers(self):
        """Replaces every peer, because a new peer receives the existing state as a snapshot."""
        peers = lambda: [peer["peer"] for peer in self.api.get("groups/0/peers")["peers"]]
        for peer in peers():
            until(lambda: self.api.succeeds("POST", "/v1/groups/0/peers", {"replaces": peer}), f"peer {peer} has a successor")
            until(lambda: self.api.succeeds("GET", "/v1/groups/0/peers") and peer not in peers(), f"peer {peer} is removed")
        until(lambda: self.api.get("groups/0/peers")["votersCaughtUp"] == 3, "the new peers have caught up")


def record_responses(api, notes, is_application):
    """Returns the responses to all queries. A large body is replaced with its hash."""
    level = api.level
    paths = ["locks?prefix=orders/", "semaphores", "elections", "leases", "forced-releases", "config?prefix=app/", "config?prefix=secrets/"]
    if level >= 7:
        paths += ["access", "access/tokens", "audit?limit=1000", "config?prefix=secrets/&secrets=true"]
    if level >= 10:
        paths += ["releases", "holdings/past?prefix=orders/&limit=1000", "jobs?prefix=billing/"]
    if level >= 13:
        paths += ["config-history?prefix=app/&limit=1000"]
    if level >= 14:
        paths += ["job-failures"]
    if is_application:
        paths += ["jobs/shop/leap-day"]

    responses = []
    for query in [{"path": f"/v1/{path}", "token": None} for path in paths] + notes["queries"]:
        status, content = api.send("GET", query["path"], token=query["token"])
        if status >= 300 and status not in (401, 404):
            raise RuntimeError(f"GET {query['path']} returned {status}: {content.decode()}")
        body = {"sha256": hashlib.sha256(content).hexdigest()} if len(content) > 400000 else {"body": content.decode()}
        responses.append({**query, "status": status, **body})
    return responses
