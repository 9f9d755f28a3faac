package compare

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTransferNeedsAThirdOfTheRate(t *testing.T) {
	t.Parallel()
	r := TransferReport{Jobs: 600, Add: time.Second, Export: 2 * time.Second, Import: 3 * time.Second}
	require.NoError(t, r.Err())
	require.Regexp(t, `import +3.00 s +200 jobs/s +33%`, r.String())
	require.Error(t, TransferReport{Add: 1, Export: 4, Import: 1}.Err())
	require.Error(t, TransferReport{Add: 1, Export: 1, Import: 4}.Err())
}
