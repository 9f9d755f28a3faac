"""The errors that a backend raises."""

InvalidTask = type("InvalidTask", (Exception,), {})
TaskResultDoesNotExist = type("TaskResultDoesNotExist", (Exception,), {})
TaskResultMismatch = type("TaskResultMismatch", (Exception,), {})
