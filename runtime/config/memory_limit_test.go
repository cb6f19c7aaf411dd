package config

import (
	"testing"
	"testing/fstest"
)

func TestTheLowestLimitIsFound(t *testing.T) {
	const (
		v2            = "30 20 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n"
		v1            = "40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
		docker        = "40 36 0:36 /docker/abc /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n"
		machineMemory = 8 << 30
	)
	for name, c := range map[string]struct {
		groups, mounts string
		files          map[string]string
		want           int64
	}{
		"no cgroup":       {want: machineMemory},
		"v2 unlimited":    {"0::/\n", v2, map[string]string{"memory.max": "max\n"}, machineMemory},
		"v2 container":    {"0::/\n", v2, map[string]string{"memory.max": "1000\n"}, 1000},
		"v2 memory.high":  {"0::/a\n", v2, map[string]string{"a/memory.max": "1000\n", "a/memory.high": "900\n"}, 900},
		"v2 parent":       {"0::/a/b\n", v2, map[string]string{"a/b/memory.max": "max\n", "a/memory.max": "700\n"}, 700},
		"v2 above memory": {"0::/\n", v2, map[string]string{"memory.max": "99999999999\n"}, machineMemory},
		"v1 unlimited":    {"4:memory:/\n", v1, map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712\n"}, machineMemory},
		"v1 hybrid":       {"4:cpu,memory:/a\n0::/\n", v1 + v2, map[string]string{"memory/a/memory.limit_in_bytes": "600\n"}, 600},
		"v1 container":    {"4:memory:/docker/abc\n", docker, map[string]string{"memory/memory.limit_in_bytes": "500\n"}, 500},
	} {
		root := fstest.MapFS{
			"proc/meminfo":        {Data: []byte("MemTotal:        8388608 kB\nMemFree: 1 kB\n")},
			"proc/self/cgroup":    {Data: []byte(c.groups)},
			"proc/self/mountinfo": {Data: []byte(c.mounts)},
		}
		for file, content := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(content)}
		}
		if got := detectMemoryLimit(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
	if got := detectMemoryLimit(fstest.MapFS{}); got != 0 {
		t.Errorf("without /proc: %d, want 0", got)
	}
}
