package conn_test

import _ "github.com/disqo/disqo/server/tests/threads" // brokers in tests have four threads
