"""Models of pydantic as arguments and results. The tests pass with versions 1 and 2."""

import subprocess
import sys
from datetime import datetime
from decimal import Decimal
from typing import Any, Dict, List, Optional, Tuple
from uuid import UUID, uuid4

import pydantic
import pytest
from pydantic import BaseModel, Field, HttpUrl, SecretStr
from test_task_values import NOON, Color, task_for

import disqo
from disqo.errors import UnreadableTask


class Item(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    unit_price: Decimal = Field(alias="unitPrice", gt=0)
    color: Color = Color.RED


class Order(BaseModel):
    at: datetime
    items: List[Item] = []
    size: Tuple[int, int] = (1, 2)
    shop: HttpUrl = "https://shop.test"
    parent: Optional["Order"] = None


class SpecialItem(Item):
    extra: int = 1


class Login(BaseModel):
    password: SecretStr


class Loose(BaseModel):
    logins: Dict[str, Login] = {}
    hidden: int = Field(0, exclude=True)
    anything: Any = None
    ratio: float = 0


class DefaultLogin(BaseModel):
    password: SecretStr = SecretStr("s3cret")


class Revealing(BaseModel):
    password: SecretStr

    if pydantic.VERSION < "2":
        class Config:
            json_encoders = {SecretStr: SecretStr.get_secret_value}
    else:
        @pydantic.field_serializer("password")
        def reveal(self, password: SecretStr) -> str:
            return password.get_secret_value()


PRICE = Decimal("12345678901234567890.10")


def test_model_travels_both_ways() -> None:
    item = Item(unitPrice=PRICE)
    app, echo = task_for(Dict[str, Tuple[Order, ...]])
    orders = {"a": (Order(at=NOON, items=[item], parent=Order(at=NOON.replace(tzinfo=None))),)}
    sent = echo.call(orders)._args["value"]["a"][0]
    assert sent["items"] == [{"id": str(item.id), "unitPrice": str(PRICE), "color": "red"}]
    with disqo.testing.capture(app):
        order, = echo.enqueue(orders).result()["a"]
    assert (order.at, order.items, order.size, order.parent.at.tzinfo) == (NOON, [item], (1, 2), None)


def test_secret_travels_if_its_model_reveals_it() -> None:
    app, echo = task_for(Revealing)
    with disqo.testing.capture(app):
        assert echo.enqueue(Revealing(password="s3cret")).result().password.get_secret_value() == "s3cret"


@pytest.mark.parametrize("annotation, value, message", [
    (Loose, Loose(logins={"a": Login(password="s3cret")}), "value.logins.a.password is a secret"),
    (DefaultLogin, DefaultLogin(), "value.password is a secret"),
    (Loose, Loose(hidden=1), "value.hidden would arrive with another value"),
    (Loose, Loose(anything=[NOON]), r"value.anything\[0\] is of type datetime, but would arrive as str"),
    (Loose, Loose(anything=object()), "cannot write as JSON"), (Loose, Loose(ratio=float("nan")), "finite|ratio"),
    (Item, SpecialItem(unitPrice=1), "must be Item, not SpecialItem"), (Item, {"unitPrice": 1}, "not dict"),
    (Order, Order(at=NOON, items=[SpecialItem(unitPrice=1)]), r"value.items\[0\] is of type SpecialItem"),
    (Any, Item(unitPrice=1), "annotate it"),
])
def test_model_that_would_arrive_changed_is_refused(annotation: Any, value: Any, message: str) -> None:
    with pytest.raises(TypeError, match=message) as error:
        task_for(annotation)[1].call(value)
    assert "s3cret" not in str(error.value)


@pytest.mark.parametrize("value, place", [
    ({"at": "s3cret"}, "value.at"), ("s3cret", "value"), (None, "value"),
    ({"at": "2027-01-02T12:00:00Z", "items": [{"unitPrice": -1}]}, r"value.items\[0\].unitPrice"),
])
def test_invalid_model_is_unreadable(value: Any, place: str) -> None:
    with pytest.raises(UnreadableTask, match=f"{place}.* is not valid for Order") as error:
        task_for(Order)[1]._function.read_args({"value": value})
    assert "s3cret" not in str(error.value)


def test_pydantic_is_not_imported() -> None:
    program = """
import sys, disqo
@disqo.App(disqo.Client()).task
def work() -> complex: pass
assert "pydantic" not in sys.modules
"""
    subprocess.run([sys.executable, "-c", program], check=True, capture_output=True)
