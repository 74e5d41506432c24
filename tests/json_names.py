"""The names of the fields in a JSON value, as tests/formats/names lists them."""
import re


def json_names(prefix, value):
    if isinstance(value, dict):
        for key, member in value.items():
            name = f"{prefix}.{re.sub('[0-9a-f]{8}-[0-9a-f-]{27}', 'ID', key)}"
            yield name
            yield from json_names(name, member)
    elif isinstance(value, list):
        for element in value:
            yield from json_names(f"{prefix}[]", element)
