"""The codec for models of pydantic 1 and 2. It uses only their methods, so it never imports pydantic."""

import functools
import inspect
import json
from decimal import Decimal
from enum import Enum
from typing import Any

from .codec import Codec, Mismatch, at, expect_exactly, step

_MODULES = ("pydantic.main", "pydantic.v1.main")


def is_model(cls: type) -> bool:
    """Whether a class is a model of pydantic."""
    return any(base.__name__ == "BaseModel" and base.__module__ in _MODULES for base in cls.__mro__)


def model_codec(cls: Any) -> Codec:
    """Return the codec for a model.

    pydantic's JSON can lose data without an error: it masks secrets, skips excluded fields, and writes aliases that it
    does not read. So encode reads its own output, and refuses a model that would arrive changed.
    """
    decode = functools.partial(_decode, cls, _read_options(cls))

    def encode_as(model: Any, by_alias: bool) -> Any:
        encoded = _encode(model, by_alias)
        try:
            arrived = decode(encoded)
        except Mismatch as e:
            e.args = (f"{e.args[0]} when pydantic reads its own JSON: check the field's type, aliases and validators",)
            raise
        _compare(model, arrived)
        return encoded

    def encode(model: Any) -> Any:
        expect_exactly(model, cls)
        try:
            return encode_as(model, by_alias=True)
        except Mismatch as first:
            try:
                return encode_as(model, by_alias=False)  # for a serialization_alias
            except Mismatch:
                raise first from None

    return Codec(encode, decode)


def _is_version_2(cls: type) -> bool:
    return hasattr(cls, "model_validate_json")


def _read_options(cls: Any) -> dict[str, bool]:
    """From version 2.11 on, pydantic can also read a field with a validation_alias by its name."""
    reads_names = _is_version_2(cls) and "by_name" in inspect.signature(cls.model_validate_json).parameters
    return {"by_alias": True, "by_name": True} if reads_names else {}


def _encode(model: Any, by_alias: bool) -> Any:
    def exact(value: Any) -> Any:
        """Version 1 would write a Decimal as a float."""
        return str(value) if isinstance(value, Decimal) else type(model).__json_encoder__(value)

    try:
        if _is_version_2(type(model)):
            text = model.model_dump_json(by_alias=by_alias, round_trip=True, warnings=False)
        else:
            text = model.json(by_alias=by_alias, encoder=exact)
        return json.loads(text, parse_constant=_refuse_constant)
    except (Mismatch, RecursionError):
        raise
    except Exception as e:  # a serializer can raise anything. Its message may have the value.
        raise Mismatch(f"has a field that pydantic cannot write as JSON ({type(e).__name__})") from None


def _refuse_constant(_: str) -> None:
    raise Mismatch("must have only finite numbers: JSON has no NaN or infinity")


def _decode(cls: Any, options: dict[str, bool], value: Any) -> Any:
    try:
        text = json.dumps(value)  # a strict model takes a time as text only from JSON, and validators may change a dict
        return cls.model_validate_json(text, **options) if _is_version_2(cls) else cls.parse_obj(json.loads(text))
    except Exception as e:  # a validator can raise anything
        raise _invalid(cls, e) from None


def _invalid(cls: type, error: Any) -> Mismatch:
    """Return the place and kind of the first error. pydantic's own message has the value."""
    is_of_pydantic = type(error).__name__ == "ValidationError" and type(error).__module__.startswith("pydantic")
    first = error.errors()[0] if is_of_pydantic else {"loc": (), "type": type(error).__name__}
    mismatch = Mismatch(f"is not valid for {cls.__name__} ({first['type']})")
    mismatch.path = "".join(map(step, first["loc"]))
    return mismatch


def _compare(sent: Any, arrived: Any) -> None:
    """Raise Mismatch at the first place where two values differ."""
    if type(sent) is type(arrived) and is_model(type(sent)):
        _compare_fields(sent, arrived)
    elif isinstance(sent, dict) and isinstance(arrived, dict) and sent.keys() == arrived.keys():
        for key, value in sent.items():
            at(key, functools.partial(_compare, value), arrived[key])
    elif isinstance(sent, (list, tuple)) and isinstance(arrived, (list, tuple)) and len(sent) == len(arrived):
        for i, value in enumerate(sent):
            at(i, functools.partial(_compare, value), arrived[i])
    elif sent != arrived:
        raise Mismatch(_why_changed(sent, arrived))


def _compare_fields(sent: Any, arrived: Any) -> None:
    cls = type(sent)
    fields = cls.model_fields if _is_version_2(cls) else cls.__fields__
    others = _values(arrived)
    for name, value in _values(sent).items():
        # pydantic does not validate defaults, so the text of a URL, for example, arrives as an object.
        is_default = name in fields and value is fields[name].default and isinstance(value, (str, int, float, Enum))
        if not is_default or _is_secret(others.get(name)):
            at(name, functools.partial(_compare, value), others.get(name))


def _values(model: Any) -> dict[str, Any]:
    """Return the fields of a model. In version 2, its __dict__ may also hold cached properties."""
    if not _is_version_2(type(model)):
        return dict(vars(model))
    return {**{name: vars(model).get(name) for name in type(model).model_fields}, **(model.model_extra or {})}


def _is_secret(value: Any) -> bool:
    return hasattr(value, "get_secret_value")


def _why_changed(sent: Any, arrived: Any) -> str:
    if _is_secret(sent) or _is_secret(arrived):
        return ("is a secret, which pydantic writes as asterisks: let the task look it up, "
                "or give the field a serializer that reveals it")
    if type(sent) is not type(arrived) and arrived is not None:
        return f"is of type {type(sent).__name__}, but would arrive as {type(arrived).__name__}: annotate it exactly"
    return "would arrive with another value: check the field's aliases, exclude, validators and serializers"
