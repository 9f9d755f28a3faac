//go:build integration

package linear

import "testing"

func TestCommandsAreLinearizableLong(t *testing.T) { checkSetups(t, 4) }
