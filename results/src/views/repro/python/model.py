"""What a request does to one item. An expression outside the supported subset is an error, never a guess."""

from __future__ import annotations

import copy
import operator
import re
from decimal import Decimal
from typing import Any

from runtime import Json

Key = tuple[str, ...]
KEY_NAMES = ("pk", "sk")
ORDERINGS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


def decode(value: Json) -> Any:
    """Converts an attribute value to Python, so that equal numbers compare equal however they are spelled."""
    if "N" in value:
        number = Decimal(str(value["N"]))
        return int(number) if number == int(number) else number
    if "L" in value:
        return [decode(element) for element in value["L"]]
    return plain(value["M"]) if "M" in value else value.get("S", value)


def plain(item: Json | None) -> Json:
    """Decodes an item. An item that does not exist is {}."""
    # Legacy global tables add attributes of their own.
    return {name: decode(value) for name, value in sorted((item or {}).items()) if not name.startswith("aws:rep:")}


def key_attributes(item: Json) -> Json:
    """The primary key of an encoded item, as a request takes it."""
    return {name: item[name] for name in KEY_NAMES if name in item}


def key_of(item: Json) -> Key:
    """The primary key of an encoded item, hashable."""
    return tuple(str(decode(value)) for value in key_attributes(item).values())


def target(params: Json) -> Key:
    """The item that a request or a part of one is about."""
    return key_of(params.get("Key") or params["Item"])


def with_suffix(value: Any, suffix: str) -> Any:
    """Appends a suffix to every partition key, which moves requests to fresh items."""
    if isinstance(value, dict):
        return {k: {"S": v["S"] + suffix} if k == "pk" else with_suffix(v, suffix) for k, v in value.items()}
    return [with_suffix(element, suffix) for element in value] if isinstance(value, list) else value


def split(text: str, separator: str) -> list[str]:
    """Splits at the separators that are outside parentheses."""
    parts: list[str] = []
    for part in text.split(separator):
        if parts and parts[-1].count("(") > parts[-1].count(")"):
            parts[-1] += separator + part
        else:
            parts.append(part)
    return [part.strip() for part in parts]


def path(text: str, params: Json) -> list[Any]:
    """Parses a document path into names and list positions."""
    if not re.fullmatch(r"#?\w+(\.#?\w+|\[\d+\])*", text):
        raise NotImplementedError(f"unsupported expression: {text}")
    names = params.get("ExpressionAttributeNames", {})
    return [int(part) if part.isdigit() else names.get(part, part) for part in re.findall(r"#?\w+", text)]


def lookup(value: Any, parts: list[Any]) -> Any:
    """The value at a path, or None."""
    try:
        for part in parts:
            value = value[part]
    except (LookupError, TypeError):
        return None
    return value


def evaluate(text: str, params: Json, item: Json) -> Any:
    """Evaluates a condition or an operand. A missing attribute is None."""

    def operands(source: str, separator: str) -> list[Any]:
        return [evaluate(part, params, item) for part in split(source, separator)]

    text = re.sub(r"(\S+) BETWEEN (\S+) AND (\S+)", r"\1 >= \2 AND \1 <= \3", text)
    for word, combine in ((" OR ", any), (" AND ", all)):
        if len(split(text, word)) > 1:
            return combine(operands(text, word))
    binary = {"=": operator.eq, "<>": operator.ne, **ORDERINGS, "+": operator.add, "-": operator.sub}
    for sign, function in binary.items():
        if len(split(text, f" {sign} ")) == 2:
            left, right = operands(text, f" {sign} ")
            return False if sign in ORDERINGS and type(left) is not type(right) else function(left, right)
    functions: Json = {
        "attribute_exists": lambda value: value is not None,
        "attribute_not_exists": lambda value: value is None,
        "begins_with": lambda value, prefix: isinstance(value, str) and value.startswith(prefix),
        "if_not_exists": lambda value, default: default if value is None else value,
        "list_append": operator.add,
    }
    if (call := re.fullmatch(r"(\w+)\((.*)\)", text)) and call[1] in functions:
        return functions[call[1]](*operands(call[2], ","))
    if text.startswith(":"):
        return decode(params["ExpressionAttributeValues"][text])
    return lookup(item, path(text, params))


def holds(params: Json, item: Json, field: str = "ConditionExpression") -> bool:
    """Whether the item satisfies the request's condition, if it has one."""
    return field not in params or bool(evaluate(params[field], params, item))


def project(params: Json, item: Json) -> Json:
    """The attributes that a read asks for."""
    if "ProjectionExpression" not in params:
        return item
    paths = [path(text, params) for text in split(params["ProjectionExpression"], ",")]
    if any(len(parts) > 1 for parts in paths):
        raise NotImplementedError("unsupported projection of a nested attribute")
    return {name: value for name, value in item.items() if [name] in paths}


def apply(action: str, params: Json, item: Json) -> Json | None:
    """The item after a Put, Update, Delete or ConditionCheck, or None if the action has to fail."""
    if not holds(params, item):
        return None
    if not action.startswith("Update"):
        return item if action == "ConditionCheck" else plain(params.get("Item"))
    new = copy.deepcopy(item) or plain(params["Key"])
    for section in re.split(r" (?=(?:SET|ADD|REMOVE|DELETE) )", params["UpdateExpression"]):
        verb, clauses = section.split(" ", 1)
        for clause in split(clauses, ","):
            name, _, operand = clause.partition(" = " if verb == "SET" else " ")
            *parents, last = path(name, params)
            parent = lookup(new, parents)
            try:
                if verb == "SET":
                    parent[last] = evaluate(operand, params, item)
                elif verb == "ADD" and "N" in params["ExpressionAttributeValues"][operand]:
                    parent[last] = parent.get(last, 0) + evaluate(operand, params, item)
                elif verb == "REMOVE" and not parents and (item or "SET " in params["UpdateExpression"]):
                    parent.pop(last, None)
                else:
                    raise NotImplementedError(f"unsupported expression: {section}")
            except TypeError:  # An operand or a parent is missing, or has the wrong type.
                return None
    return new
