package serverprops

import (
	"strings"
	"testing"
)

func TestAllUsableLogDirsBecomeDisks(t *testing.T) {
	const store = "/badger/MANIFEST"
	for name, c := range map[string]struct {
		variables, files, given words
		data, disks, cordoned   string
	}{
		"new":                   {data: "/a", disks: "/b,/c"},
		"store in the last":     {files: words{"/c" + store: ""}, variables: words{"KAFKA_METADATA_LOG_DIR": "/b"}, data: "/c", disks: "/a,/b"},
		"metadata in one":       {variables: words{"KAFKA_METADATA_LOG_DIR": "/b"}, data: "/b", disks: "/a,/c"},
		"metadata elsewhere":    {variables: words{"KAFKA_METADATA_LOG_DIR": "/m"}, data: "/a", disks: "/b,/c"},
		"Kafka's data":          {files: words{"/a" + store: "", "/b/meta.properties": ""}, data: "/a", disks: "/c"},
		"no volume":             {files: words{mounts: mounted("/b", "/c")}, data: "/b", disks: "/c"},
		"cordoned":              {variables: words{"KAFKA_CORDONED_LOG_DIRS": "/b"}, data: "/a", disks: "/b,/c", cordoned: "/b"},
		"--data overrides them": {given: words{"data": "/x"}, variables: words{"KAFKA_CORDONED_LOG_DIRS": "/b"}},
		"--disk overrides some": {given: words{"disk": "/x"}, data: "/a"},
	} {
		root := t.TempDir()
		put(t, root, words{mounts: mounted("/a", "/b", "/c", "/m")})
		put(t, root, c.files)
		environ := words{"KAFKA_NODE_ID": "1", "KAFKA_LOG_DIRS": root + "/a, " + root + "/b/," + root + "/c"}
		for variable, dir := range c.variables {
			environ[variable] = root + dir
		}
		r, err := Read(Input{Variables: true, Root: root, Environ: environ, Given: c.given})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := strings.ReplaceAll(r.Settings["data"].Value+" "+r.Settings["disk"].Value+" "+r.Configs["cordoned.log.dirs"], root, "")
		if want := c.data + " " + c.disks + " " + c.cordoned; got != want {
			t.Errorf("%s: main, data and cordoned disks are %q, want %q", name, got, want)
		}
	}
}
