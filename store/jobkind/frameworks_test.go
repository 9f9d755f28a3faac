package jobkind

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOfFramework(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]bool{
		`{"body": "W10=", "content-encoding": "utf-8", "content-type": "application/json", "headers": {"task": "a"}, "properties": {}}`: true,

		`{"tenant":["}\"\\"],"job_class":"Mail","job_id":"1","arguments":[]}`:   true,
		`{"uuid":"1","displayName":"App\\Mail","job":"Handler@call","data":{}}`: true,
		`{"wrapped":{"job_class":"Mail","job_id":"1","arguments":[]}}`:          false,
		`{"a":"job_class","b":"job_id","c":"arguments"}`:                        false,
		`{"body":"hello","content-type":"text/plain","headers":{}}`:             false,
		`{"job":1,"job":2,"data":3}`:                                            false,
		`{:"\`:                                                                  false,
		``:                                                                      false,
	} {
		require.Equal(t, want, OfFramework("q", []byte(body)), body)
	}
	require.True(t, OfFramework("app:_kombu.scheduled", []byte("1f")))
}
