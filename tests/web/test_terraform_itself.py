"""OpenTofu and Terraform, with a backend as dlock-web(8) describes it."""
import base64
import contextlib
import http.server
import json
import os
import re
import signal
import socket
import subprocess
import sys
import threading

from exchanges import MANUAL
from kinds import needs_terraform
from nodes import BUILD, PATIENCE, ROOT, Cluster, Port, wait_until
from serving import Web

sys.path.append(str(ROOT / "tests"))
from guides import section, text_of

PROGRAMS = BUILD / "terraform/bin"
BACKEND = re.search(r"^```hcl\n(.*?)^```$", MANUAL, re.M | re.S)[1]
# Each apply runs a command that lasts until the test closes the gate.
CONFIGURATION = BACKEND.replace("https://states.example.org/shop", "%s").replace(":7480", ":%d") + """
resource "terraform_data" "job" {
  triggers_replace = timestamp()

  provisioner "local-exec" {
    command = "cat gate"
  }
}
"""


class States(http.server.ThreadingHTTPServer):
    """Stores one state, and knows nothing of locks. login: the "user:password" that it demands."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), StateHandler)
        self.state = self.login = None
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class StateHandler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, status, body=b""):
        if self.server.login and self.headers["Authorization"] != f"Basic {base64.b64encode(self.server.login.encode()).decode()}":
            status, body = 401, b""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.reply(*((200, self.server.state) if self.server.state else (404,)))

    def do_POST(self):
        self.server.state = self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(200)


class Project:
    """A directory with a configuration, and a program that is used there."""

    def __init__(self, program, directory, web, states):
        self.program, self.directory, self.web = PROGRAMS / program, directory / program, web
        self.directory.mkdir()
        (self.directory / "main.tf").write_text(CONFIGURATION % (f"http://127.0.0.1:{states.server_port}/", web.port, web.port))
        self.gate = self.directory / "gate"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.directory), "CHECKPOINT_DISABLE": "1", "TF_IN_AUTOMATION": "1"}

    def start(self, *words):
        return subprocess.Popen([self.program, *words], cwd=self.directory, env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def run(self, *words):
        """(exit status, output)"""
        process = self.start(*words, "-no-color")
        return finish(process)

    @contextlib.contextmanager
    def applying(self):
        """An apply that holds the lock. It goes on after the context."""
        # The command of the last apply may still have the old gate open.
        self.gate.unlink(missing_ok=True)
        os.mkfifo(self.gate)
        process = self.start("apply", "-auto-approve", "-no-color")

        def open_gate():
            assert process.poll() is None, process.stdout.read()
            with contextlib.suppress(OSError):
                return os.open(self.gate, os.O_WRONLY | os.O_NONBLOCK)
        gate = wait_until(open_gate, "the apply runs its command", 2 * PATIENCE)
        try:
            yield process
        finally:
            os.close(gate)

    def holder(self):
        """The lock info of the lock; None: nobody has it."""
        locks = self.web.get("/v1/locks?prefix=terraform/shop")["locks"]
        return json.loads(locks[0]["note"]) if locks else None


def finish(process):
    output, _ = process.communicate(timeout=2 * PATIENCE)
    return process.returncode, output


@needs_terraform
def test_opentofu_and_terraform_lock_their_states():
    for program in ("tofu", "terraform"):
        with Cluster(followers=0) as cluster, Web(cluster) as web, States() as states:
            project = Project(program, cluster.directory, web, states)
            assert project.run("init")[0] == 0
            with project.applying() as apply:
                holder = project.holder()
                status, output = project.run("plan")
                assert status == 1 and "Error acquiring the state lock" in output, output
                assert all(text in output for text in (holder["ID"], holder["Who"], "OperationTypeApply")), (holder, output)
            status, output = finish(apply)
            assert status == 0 and states.state and not project.holder(), output
            # Ctrl-C.
            with project.applying() as apply:
                assert project.holder()
                apply.send_signal(signal.SIGINT)
                status, output = finish(apply)
            assert status != 0 and not project.holder(), output
            # It is killed, and cannot unlock.
            with project.applying() as apply:
                os.killpg(apply.pid, signal.SIGKILL)
                finish(apply)
            holder = project.holder()
            status, output = project.run("plan")
            assert status == 1 and holder["ID"] in output, output
            status, output = project.run("force-unlock", "-force", holder["ID"])
            assert status == 0 and not project.holder(), output
            status, output = project.run("plan")
            assert status == 0 and not project.holder(), output


@contextlib.contextmanager
def nginx_with_password(web, port):
    """With the settings of dlock-remote(7), and the password "right"."""
    home, (server, *_) = web.directory, section("dlock-remote", "HTTPS")
    server = server.replace("7443", f"127.0.0.1:{port}").replace("/etc/nginx", str(home)).replace("/run/dlock-web/http.sock", str(web.socket))
    paths = "".join(f"{kind}_temp_path {home}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (home / "nginx.conf").write_text(f"daemon off; master_process off; pid {home}/pid; error_log stderr crit; events {{}} "
                                     f"http {{ access_log off; {paths} {server} }}")
    subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=web1 -addext subjectAltName=IP:127.0.0.1 -keyout dlock.key -out dlock.crt && "
                   'echo "ci:$(openssl passwd -apr1 right)" >dlock.passwords', shell=True, cwd=home, check=True, capture_output=True)

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    with subprocess.Popen(["/usr/sbin/nginx", "-c", home / "nginx.conf"], stdin=subprocess.DEVNULL) as nginx:
        try:
            wait_until(listens, "nginx listens")
            yield
        finally:
            nginx.terminate()


@needs_terraform
def test_they_lock_through_nginx_with_tls_and_a_password():
    port = Port()
    example = section("dlock-remote", "HTTPS")[-1]
    exports = example[example.index("export"):].replace("web1:7443", f"127.0.0.1:{port.number}")

    def follow_guide(project, password):
        names = subprocess.run(["sh", "-c", f"{exports}env"], env={"PASSWORD": password}, capture_output=True, text=True, check=True)
        project.environment |= dict(line.split("=", 1) for line in names.stdout.splitlines() if line.startswith("TF_"))

    for program in ("tofu", "terraform"):
        with Cluster(followers=0) as cluster, Web(cluster) as web, States() as states, nginx_with_password(web, port.number):
            project = Project(program, cluster.directory, web, states)
            main = project.directory / "main.tf"
            main.write_text(re.sub(r".*address.*\n", "", main.read_text()))
            states.login = "ann:secret"
            name, address = re.search(r"`(TF_HTTP_ADDRESS)=(.*?)`", text_of("dlock-remote")).groups()
            project.environment[name] = address.replace("https://USER:PASSWORD@HOST/PATH", f"http://ann:secret@127.0.0.1:{states.server_port}/")
            project.environment["SSL_CERT_FILE"] = str(cluster.directory / "dlock.crt")
            follow_guide(project, "right")
            assert project.run("init")[0] == 0
            with project.applying() as apply:
                status, output = project.run("plan")
                assert status == 1 and project.holder()["ID"] in output, output
            assert finish(apply)[0] == 0 and not project.holder()
            # The guide warns of this.
            project.environment |= {"TF_HTTP_USERNAME": "ann", "TF_HTTP_PASSWORD": "secret"}
            status, output = project.run("plan")
            assert status == 1 and "Error acquiring the state lock" in output and "requires auth" in output, output
            project.environment |= {"TF_HTTP_USERNAME": "", "TF_HTTP_PASSWORD": ""}
            follow_guide(project, "wrong")
            status, output = project.run("plan")
            assert status == 1 and "requires auth" in output, output
