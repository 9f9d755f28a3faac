//go:build integration

package store

import "testing"

func TestMessagesLong(t *testing.T) { sendAllMessages(t, 1) }
