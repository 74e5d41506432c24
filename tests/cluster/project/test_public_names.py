"""Each name in tests/formats/names still exists. Other tests check what the names do."""
import json
import re
import subprocess
import sys

import programs
import serving
from commands import tool
from nodes import BUILD, DLOCKD, PATIENCE, ROOT, STEADY, Cluster

sys.path.append(str(ROOT / "tests"))
from json_names import json_names

NAMES = ROOT / "tests/formats/names"


def read_names(file, prefix=""):
    names = {line for line in (NAMES / file).read_text(encoding="utf-8").splitlines() if line.startswith(prefix)}
    assert names, (file, prefix)
    return names


def check_names(found, file, prefix=""):
    gone = read_names(file, prefix) - set(found)
    assert not gone, f"released names are gone: {sorted(gone)}"


def run(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done
    return done.stdout


def schema_names(api, prefix, schema, seen=()):
    if (reference := schema.get("$ref")) and reference not in seen:
        target = api
        for key in reference.split("/")[1:]:
            target = target[key]
        yield from schema_names(api, prefix, target, (*seen, reference))
    for key, member in schema.get("properties", {}).items():
        yield f"{prefix}.{key}"
        yield from schema_names(api, f"{prefix}.{key}", member, seen)
    for word in schema.get("enum", []):
        if word is not None:
            yield f"{prefix}={word}"
    if "items" in schema:
        yield from schema_names(api, f"{prefix}[]", schema["items"], seen)
    for key in "oneOf", "anyOf", "allOf":
        for choice in schema.get(key, []):
            yield from schema_names(api, prefix, choice, seen)


def operation_names(api, prefix, operation):
    yield prefix
    for parameter in operation.get("parameters", []):
        name = f"{prefix} ?{parameter.get('name', parameter.get('$ref'))}"
        yield name
        yield from schema_names(api, name, parameter.get("schema", {}))
    for part, message in {"body": operation.get("requestBody", {}), **operation.get("responses", {})}.items():
        for content in message.get("content", {}).values():
            yield from schema_names(api, f"{prefix} {part}", content.get("schema", {}))


def test_released_http_paths_and_fields_exist():
    api, found = json.loads((ROOT / "src/web/openapi.json").read_bytes()), []
    for path, operations in api["paths"].items():
        for method, operation in operations.items():
            if isinstance(operation, dict):
                found += operation_names(api, f"http {method} {path}", operation)
    check_names(found, "names.txt", "http ")


def test_released_json_fields_and_metrics_exist():
    with Cluster(followers=0, settings=STEADY) as cluster, serving.Web(cluster) as web:
        for command, status in (("run --every 1d j -- true", 0), ("run --at @yearly k -- false", 1), ("allow --yes r/ root", 0), ("lock a", 0),
                                ("run --also b c -- true", 0), ("run --at @yearly --try --with app w -- true", 0)):
            done = tool(cluster, *command.split())
            assert done[0] == status, (command, done)
        token = web.take("t", every_ms=3600000)
        assert web.ask("POST", "/v1/locks/t", {"token": token, "every_ms": 3600000}).status == 204
        assert web.ask("DELETE", f"/v1/locks/t?token={token}&result=ok").status == 204
        found = []
        for prefix in {name.split(".")[0] for name in read_names("names.txt", "json ")}:
            for line in tool(cluster, "--json", *prefix.split()[1:])[1].splitlines():
                found += json_names(prefix, json.loads(line))
        check_names(found, "names.txt", "json ")
        metrics = re.findall(r"^# TYPE (\S+)", web.ask("GET", "/metrics").body.decode(), re.M)
        check_names([f"metric {name}" for name in metrics], "names.txt", "metric ")


def test_released_python_names_exist():
    check_names(programs.run_alone("""
        import inspect

        import dlock
        for name in dlock.__all__:
            print(f"python {name}")
            for member in dir(getattr(dlock, name)):
                print(f"python {name}.{member}")
            if name.islower():
                for parameter in inspect.signature(getattr(dlock, name)).parameters:
                    print(f"python {name}({parameter})")
    """), "names.txt", "python ")


def test_released_commands_and_options_exist():
    with Cluster(followers=0) as cluster:
        def is_known(line):
            # An option may take the first --help as its value.
            return not re.search("unknown (option|command)", tool(cluster, *line.split(), "--help", "--help")[2])
        assert not is_known("status --nonsense") and not is_known("nonsense --json"), "dlockctl has other words for what it does not know"
        check_names(filter(is_known, read_names("options.txt")), "options.txt")


def test_released_functions_exist():
    check_names(re.findall(r"^\w+ \w ([^@\s]+)", run("nm", "--dynamic", "--defined-only", BUILD / "libdlock.so.0"), re.M), "symbols.txt")


def test_released_settings_are_accepted():
    run(DLOCKD, "--config-dir", NAMES / "settings", "--check-config", "leader")
    run(DLOCKD, "--config-dir", NAMES / "settings", "--check-config", "follower", "1")
    run(DLOCKD, "--config-dir", NAMES / "settings/1.4.0", "--check-config", "leader")
    run(serving.PROGRAM, "--config", NAMES / "settings/web.ini", "--check-config")
