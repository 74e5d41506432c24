"""Derives the types of the dashboard: those of the answers from openapi.json, and those of the elements from index.html."""
import json
import pathlib
import re
from typing import Any

Schema = dict[str, Any]

API = pathlib.Path("src/web/openapi.json")
PAGE = pathlib.Path("src/web/page/index.html")


def object_type(schema: Schema) -> str:
    required = schema.get("required", [])
    fields = (f"{name}{'' if name in required else '?'}: {typescript(field)}" for name, field in schema.get("properties", {}).items())
    return f"{{ {', '.join(fields)} }}"


def typescript(schema: Schema) -> str:
    """The type of the values that a JSON schema allows."""
    match schema:
        case {"$ref": reference}:
            name, *fields = reference.removeprefix("#/components/schemas/").split("/properties/")
            return "".join([name, *(f"['{field}']" for field in fields)])
        case {"const": value}:
            return json.dumps(value)
        case {"enum": values}:
            return " | ".join(json.dumps(value) for value in values)
        case {"oneOf": choices}:
            return " | ".join(typescript(choice) for choice in choices)
        case {"type": [*types]}:
            return " | ".join(typescript(schema | {"type": each}) for each in types)
        case {"type": "array", "items": items}:
            return f"Array<{typescript(items)}>"
        case {"type": "object"}:
            return object_type(schema)
        case {"type": "integer"}:
            return "number"
        case {"type": "boolean" | "null" | "number" | "string" as name}:
            return str(name)
    raise ValueError(f"{API}: no type is known for the schema {schema}")


def endpoint(path: str, operation: Schema) -> str:
    """The names in its query, and its answer. A path with a {name} stands for many."""
    names = [each["name"] for each in operation.get("parameters", []) if each.get("in") == "query"]
    query = ", ".join(f"{name}?: string | number" for name in names) or "[name: string]: never"
    answer = typescript(operation["responses"]["200"]["content"]["application/json"]["schema"])
    key = f"[path: `{path.replace('{name}', '${string}')}`]" if "{name}" in path else f"'{path}'"
    return f"{key}: {{ query: {{ {query} }}, answer: {answer} }};"


def declarations() -> str:
    api = json.loads(API.read_text(encoding="utf-8"))
    readings = {path.lstrip("/"): item["get"] for path, item in api["paths"].items() if path.startswith("/v1/") and "get" in item}
    elements = re.findall(r'<(\w+)[^>]* id="([^"]+)"', PAGE.read_text(encoding="utf-8"))
    return "\n".join([
        "declare namespace Api {",
        *(f"type {name} = {typescript(schema)};" for name, schema in api["components"]["schemas"].items()),
        "interface Endpoints {",
        *(endpoint(path, get) for path, get in readings.items() if "application/json" in get["responses"]["200"]["content"]),
        "}}",
        "interface ElementsById {",
        *(f"'{name}': HTMLElementTagNameMap['{tag}'];" for tag, name in elements),
        "}\n",
    ])
