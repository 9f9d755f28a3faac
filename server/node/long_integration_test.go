//go:build integration

package node_test

import "testing"

func TestManySchedulesAtOnceLong(t *testing.T) { manySchedulesAtOnce(t, 100_000) }
