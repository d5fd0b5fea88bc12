"""Runs a release in one of the deployments, and reads what it has stored. StoredCluster starts the same deployments."""
import os
import shutil
import signal
import subprocess

from content import OPERATOR_TOKEN, Api, until
from releases import HERE

# The fixtures contain these ports in their membership rows. They are outside the range of FreePort.
HTTP, LINK, SILO, GATEWAY, POSTGRES = 27400, 27410, 27420, 27430, 27440
SKIPPED_FILES = ("postgres", "operator.token", "silo.", "coordinator.lock")


def run_postgres_program(name, *arguments):
    folder = subprocess.check_output(["pg_config", "--bindir"], text=True).strip()
    user = ["runuser", "-u", "postgres", "--"] if os.geteuid() == 0 else []
    subprocess.run([*user, f"{folder}/{name}", *arguments], check=True, stdout=subprocess.DEVNULL, cwd="/")


class Database:
    """A PostgreSQL server with the layout of a private one, in the data directory with the same name."""

    def __init__(self, folder, port):
        self.folder, self.port, self.cluster = folder, port, folder / "postgres" / "cluster"

    @property
    def connection_string(self):
        return f"Host=127.0.0.1;Port={self.port};Username=coordinator;Database=coordinator"

    @property
    def is_running(self):
        return (self.cluster / "postmaster.pid").exists()

    def start(self):
        is_new = not self.cluster.exists()
        if is_new:
            self.cluster.mkdir(parents=True)
            if os.geteuid() == 0:
                shutil.chown(self.cluster, "postgres")
            run_postgres_program("initdb", "-D", self.cluster, "-U", "coordinator", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
        options = f"-p {self.port} -h 127.0.0.1 -k {self.cluster}"
        run_postgres_program("pg_ctl", "start", "-D", self.cluster, "-l", self.cluster / "server.log", "-o", options)
        if is_new:
            self._run("psql", "-d", "postgres", "-c", "CREATE DATABASE coordinator")

    def stop(self):
        if self.is_running:
            run_postgres_program("pg_ctl", "stop", "-D", self.cluster, "-m", "fast")

    def query(self, sql):
        return self._run("psql", "-At", "-d", "coordinator", "-c", sql).strip()

    def read(self):
        """Returns the dump, and the identity that the durability markers record."""
        dump = self._run("pg_dump", "--inserts", "--no-owner", "--no-privileges", "coordinator")
        has_cluster = "INSERT INTO coordinator.cluster " in dump
        identity = {
            "systemIdentifier": int(self.query("SELECT system_identifier FROM pg_control_system()")),
            "oid": int(self.query("SELECT oid FROM pg_database WHERE datname = 'coordinator'")),
            "clusterTransaction": int(self.query("SELECT xmin FROM coordinator.cluster")) if has_cluster else 0,
            "schema": int(self.query("SELECT max(version) FROM coordinator.schema_version")) if has_cluster else 0,
        }
        return "".join(line + "\n" for line in dump.splitlines() if line and not line.startswith(("--", "\\"))), identity

    def _run(self, program, *arguments):
        port, socket = (self.cluster / "postmaster.pid").read_text().splitlines()[3:5]
        password = self.folder / "postgres.password"
        environment = dict(os.environ, PGPASSWORD=password.read_text() if password.exists() else "")
        return subprocess.check_output([program, "-h", socket, "-p", port, "-U", "coordinator", *arguments], env=environment, text=True)


class Deployment:
    """The processes and databases of one cluster. Each has a data directory under `folder`."""

    def __init__(self, kind, folder, has_fourth_database):
        self.kind, self.folder, self.processes = kind, folder, []
        self.servers = ["a"] if kind in ("server", "application") else ["a", "b", "c"]
        external = {"application": ["shop"], "peer-databases": ["one", "two", "three"] + ["silos"] * has_fourth_database}.get(kind)
        self.has_private_databases = external is None
        self.databases = {name: Database(folder / name, POSTGRES + n) for n, name in enumerate(external or self.servers)}

    def start(self, release, builds):
        if not self.has_private_databases:
            for database in self.databases.values():
                database.start()

        is_application = self.kind == "application"
        program = release.program(builds, "Load" if is_application else "Coordinator.Silo")
        environment = dict(os.environ, DOTNET_TieredPGO="0", DOTNET_TC_CallCountThreshold="3E8", DOTNET_EnableWriteXorExecute="0")
        for n, name in enumerate(self.servers):
            settings = self._application_settings(release) if is_application else self._server_settings(release, n)
            arguments = [word for key, value in settings.items() for word in (f"--{key}", str(value))]
            with open(self.folder / f"{name}.log", "ab") as log:
                self.processes.append(subprocess.Popen(
                    ["dotnet", program, *arguments], stdout=log, stderr=log, cwd=self.folder, env=environment, start_new_session=True))

        base, token = ("/coordinator", None) if is_application else ("", OPERATOR_TOKEN if release.level >= 7 else None)
        apis = [Api(HTTP + n, base, token) for n in range(len(self.servers))]
        until(lambda: self._are_alive() and all(api.succeeds("GET", "/v1/locks") for api in apis), "the cluster is ready")
        return apis[0]

    def send_signal(self, number):
        for process in self.processes:
            process.send_signal(number)

    def stop(self, number=signal.SIGTERM):
        self.send_signal(number)
        for process in self.processes:
            process.wait()
        self.processes = []

    def stop_databases(self):
        for database in self.databases.values():
            database.stop()

    def read(self):
        """Returns the files of the fixture, and the identities of its databases."""
        files, identities = {}, {}
        for name in self.servers:
            for path in sorted((self.folder / name).rglob("*")):
                relative = path.relative_to(self.folder)
                if not relative.parts[1].startswith(SKIPPED_FILES) and path.is_file():
                    files[f"files/{relative}"] = path.read_bytes()
        for name, database in self.databases.items():
            if not database.is_running:
                database.start()
            files[f"{name}.sql"], identities[name] = database.read()
        return files, identities

    def _are_alive(self):
        if any(process.poll() is not None for process in self.processes):
            raise RuntimeError("A process has exited.")
        return True

    def _application_settings(self, release):
        settings = {"ConnectionStrings:shop": self.databases["shop"].connection_string, "Folder": self.folder / "a",
                    "InstancePort": SILO, "urls": f"http://127.0.0.1:{HTTP}"}
        if release.level >= 13:
            settings["Coordinator:Secrets:KeyFile"] = HERE.parent / "Data" / "secrets.key"
        return settings

    def _server_settings(self, release, n):
        name = self.servers[n]
        options = {"DataFolder": self.folder / name, "Listen": f"http://127.0.0.1:{HTTP + n}", "StateCheckEntries": 100}
        if release.level >= 7:
            options |= {"OperatorToken": OPERATOR_TOKEN, "Secrets:KeyFile": HERE.parent / "Data" / "secrets.key"}

        if self.kind == "cluster-host":
            options |= {"Host": "Cluster", "Cluster:Secret": "a secret of the fixtures", "Cluster:SiloId": name}
            for i, other in enumerate(self.servers):
                options |= {f"Cluster:Silos:{i}:Id": other, f"Cluster:Silos:{i}:Link": f"ws://127.0.0.1:{LINK + i}",
                            f"Cluster:Silos:{i}:Url": f"http://127.0.0.1:{HTTP + i}"}
        elif self.kind == "peer-databases" or release.level > 3:  # The first release's default is the embedded host.
            options |= {"Host": "Orleans", "Orleans:SiloName": name, "Orleans:Endpoint": f"127.0.0.1:{SILO + n}", "Orleans:GatewayPort": GATEWAY + n}

        settings = {f"Coordinator:{key}": value for key, value in options.items()}
        if self.kind == "peer-databases":
            for database_name, database in self.databases.items():
                key = "ConnectionStrings:Coordinator" if database_name == "silos" else f"Coordinator:Orleans:Databases:{database_name}"
                settings[key] = database.connection_string
        return settings
