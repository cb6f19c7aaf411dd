package file_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestHeadersMakeFoldersBelowThePath(t *testing.T) {
	tier.Medium(t)
	long := strings.Repeat("x", 250)
	for _, c := range []struct {
		path, prefix, value, allow, want string
		flat, compat                     bool
	}{
		{path: "%{h}", value: "2027/01/02", want: "2027/01/02/"},
		{path: "%{h}", value: "/var//./a..b/.../ c:\\*é", want: "var/a..b/.../ c:\\*é/"},
		{prefix: "%{h}", value: "/var/app.log", want: "var/app.log"},
		{prefix: "%{h}", value: "./x", want: "x"},
		{prefix: "%{h}", value: "../../x", want: "__/__/x"},
		{path: "%{h}%{h}/.%{h}", value: ".", want: "__/__/"},
		{path: "%{h}", value: ".sluice/a\x00\n\xff", want: "_sluice/a___/"},
		{path: "%{h}", value: strings.Repeat("x/", 34), want: strings.Repeat("x/", 32) + "x_x_/"},
		{path: "%{h}", value: strings.Repeat(long+"/", 3), want: long + "/" + long + "/xxxxxxxxxx/"},
		{path: "dt=%{h}", value: "a/b", want: "dt=a%2Fb/"},
		{path: "dt=%{h}", value: "a/../..", allow: "true", want: "dt=a/__/__/"},
		{path: "dt=%{h}", value: "a/b", compat: true, want: "dt=a/b/"},
		{path: "%{h}", value: "a/b..c", allow: "false", want: "a_b__c/"},
		{path: "%{h}", value: "a/b..c", flat: true, compat: true, want: "a_b__c/"},
		{path: "%{h}", value: "a/b..c", flat: true, allow: "true", want: "a/b__c/"},
	} {
		w, dir := &world{}, t.TempDir()
		texts := hdfsTexts(dir+"/"+c.path, "DataStream", "", "", "")
		texts["hdfs.filePrefix"] = c.prefix + "F"
		texts["hdfs.inUsePrefix"] = "."
		if c.allow != "" {
			texts["pathHeaderAllowSlash"] = c.allow
		}
		env := w.env(true)
		env.Internal.FlatPaths, env.Compat = c.flat, c.compat
		s, err := file.HDFS(local.Open)(topologies.SettingsOf(kinds.Sink, "hdfs", texts), env)
		if err != nil {
			t.Fatal(err)
		}
		slab := record.NewSlab(0)
		slab.Append([]byte("event"))
		slab.SetCommon("h", []byte(c.value))
		deliverAndCommit(t, w, s, &api.Batch{Views: []record.View{slab.View()}})
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if got := onDisk(t, dir); !slices.Equal(got, []string{c.want + "F.#"}) {
			t.Errorf("%+v: files %q", c, got)
		}
	}
}
