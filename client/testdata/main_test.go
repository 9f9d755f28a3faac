package client_test

import (
	"log"
	"testing"

	"github.com/disqo/disqo/client/disqotest"
)

// addr is where the examples find a broker when .ci/installs runs them in another module.
var addr string

func TestMain(m *testing.M) {
	b, err := disqotest.New()
	if err != nil {
		log.Fatal(err)
	}
	addr = b.Addr
	m.Run()
	if err := b.Close(); err != nil {
		log.Fatal(err)
	}
}
