//go:build integration

package linear

import "testing"

func TestListsAreLinearizableLong(t *testing.T) { checkSetups(t, 4) }
