package record

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func sampleJob() *Job {
	return &Job{
		ID: jobid.New(jobid.Hash16([]byte("mail")), [2]uint64{1, 2}, [4]byte{3}, 60, false), Body: []byte("hello\x00\r\n"),
		State: 2, Repl: 3, Nacks: 4, Redeliveries: 5, Delay: 6, Retry: 7, Created: 8, Expires: 9, NextQueue: 10,
	}
}

func TestJobRoundTrip(t *testing.T) {
	t.Parallel()
	want := sampleJob()
	got, err := decodeJob(appendJob(nil, want, "mail"))
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Len(t, appendJob(nil, &Job{}, ""), encodingHeader)
}

func TestDecodeJobRefuses(t *testing.T) {
	t.Parallel()
	good := appendJob(nil, sampleJob(), "mail")
	for cut := range good {
		_, err := decodeJob(good[:cut])
		require.ErrorIs(t, err, wire.ErrCorrupt, "cut at %d", cut)
	}
	for name, spoil := range map[string]func(j *Job){
		"state":   func(j *Job) { j.State = 9 },
		"time":    func(j *Job) { j.Expires = -1 },
		"repl":    func(j *Job) { j.Repl = 0 },
		"retry":   func(j *Job) { j.Retry = 0 },
		"another": func(j *Job) { j.ID[0]++ },
	} {
		j := sampleJob()
		spoil(j)
		_, err := decodeJob(appendJob(nil, j, "mail"))
		require.ErrorIs(t, err, wire.ErrCorrupt, name)
	}
	bad := append([]byte{}, good...)
	bad[0] = 99
	_, err := decodeJob(bad)
	require.ErrorContains(t, err, "version 99")
}

func FuzzJob(f *testing.F) {
	f.Add(appendJob(nil, sampleJob(), "mail"))
	f.Add([]byte{1})
	f.Add(make([]byte, encodingHeader))
	f.Fuzz(func(t *testing.T, src []byte) {
		var j Job
		queue, err := j.decode(src)
		if err != nil {
			require.ErrorIs(t, err, wire.ErrCorrupt)
			return
		}
		require.Equal(t, src, appendJob(nil, &j, string(queue)), "an accepted encoding is the only one")
	})
}

func decodeJob(src []byte) (*Job, error) {
	j := &Job{}
	_, err := j.decode(src)
	return j, err
}
