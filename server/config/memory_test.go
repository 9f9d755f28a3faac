package config

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// The result is the smallest limit of the control groups around the process, or the memory of the machine if that is
// less.
func TestFindMemory(t *testing.T) {
	t.Parallel()
	const (
		machine = "MemTotal:        2048000 kB\nMemFree:          100000 kB\n"
		v2      = "31 24 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"
		v1      = "33 31 0:30 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n35 31 0:32 / /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory\n"
		huge    = "9223372036854771712\n" // version 1 writes this if there is no limit
	)
	for name, row := range map[string]struct {
		files map[string]string
		want  Memory
	}{
		"machine": {map[string]string{"proc/meminfo": machine}, Memory{2048000 << 10, "the machine"}},
		"nothing": {nil, Memory{}},
		"container, version 2": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "proc/self/mountinfo": v2, "sys/fs/cgroup/memory.max": "209715200\n", "sys/fs/cgroup/memory.high": "max\n",
		}, Memory{200 << 20, "/sys/fs/cgroup/memory.max"}},
		"no limit, version 2": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/a\n", "proc/self/mountinfo": v2, "sys/fs/cgroup/a/memory.max": "max\n",
		}, Memory{2048000 << 10, "the machine"}},
		"throttled before it is full": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/system.slice/disqo.service\n", "proc/self/mountinfo": v2,
			"sys/fs/cgroup/system.slice/disqo.service/memory.max": "209715200\n", "sys/fs/cgroup/system.slice/disqo.service/memory.high": "104857600\n",
		}, Memory{100 << 20, "/sys/fs/cgroup/system.slice/disqo.service/memory.high"}},
		"a group around it": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/a/b/c\n", "proc/self/mountinfo": v2,
			"sys/fs/cgroup/a/memory.max": "104857600\n", "sys/fs/cgroup/a/b/memory.max": "209715200\n", "sys/fs/cgroup/a/b/c/memory.max": "max\n",
		}, Memory{100 << 20, "/sys/fs/cgroup/a/memory.max"}},
		"more than the machine": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "proc/self/mountinfo": v2, "sys/fs/cgroup/memory.max": "99999999999\n",
		}, Memory{2048000 << 10, "the machine"}},
		"group outside of the container": {map[string]string{
			"proc/self/cgroup": "0::/../other\n", "proc/self/mountinfo": v2, "sys/fs/cgroup/memory.max": "209715200\n",
		}, Memory{200 << 20, "/sys/fs/cgroup/memory.max"}},
		"container, version 1": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "12:cpu,cpuacct:/docker/x\n4:memory:/docker/x\n0::/\n",
			"proc/self/mountinfo":                        "35 31 0:32 /docker/x /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "209715200\n",
		}, Memory{200 << 20, "/sys/fs/cgroup/memory/memory.limit_in_bytes"}},
		"an invisible group around it, version 1": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "4:memory:/task/x\n",
			"proc/self/mountinfo":                        "35 31 0:32 /task/x /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": huge,
			"sys/fs/cgroup/memory/memory.stat":           "cache 7\nhierarchical_memory_limit 209715200\nhierarchical_memsw_limit " + huge,
		}, Memory{200 << 20, "/sys/fs/cgroup/memory/memory.stat"}},
		"no limit, version 1": {map[string]string{
			"proc/self/cgroup": "4:memory:/a\n", "proc/self/mountinfo": v1,
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": huge, "sys/fs/cgroup/memory/memory.limit_in_bytes": huge,
		}, Memory{}},
		"both versions": {map[string]string{
			"proc/self/cgroup": "4:memory:/a/b\n1:cpu:/c\n0::/d\n", "proc/self/mountinfo": v1 + "41 31 0:38 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": huge, "sys/fs/cgroup/memory/a/memory.limit_in_bytes": "104857600\n",
		}, Memory{100 << 20, "/sys/fs/cgroup/memory/a/memory.limit_in_bytes"}},
		"nonsense": {map[string]string{
			"proc/meminfo": "MemTotal: much", "proc/self/cgroup": "\n0\n::::\n", "proc/self/mountinfo": "x\n - \n1 2 3 4 5 6 - cgroup2\n" + v2, "sys/fs/cgroup/memory.max": "-5",
		}, Memory{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := fstest.MapFS{}
			for path, text := range row.files {
				root[path] = &fstest.MapFile{Data: []byte(text)}
			}
			require.Equal(t, row.want, findMemory(root))
		})
	}
}
