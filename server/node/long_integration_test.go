//go:build integration

package node

import "testing"

func TestManySchedulesAtOnceLong(t *testing.T) { manySchedulesAtOnce(t, 100_000) }
