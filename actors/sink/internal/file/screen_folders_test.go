package file_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestARefusedFolderMakesDeadLettersUnlessAllEventsNeedIt(t *testing.T) {
	for _, c := range []struct {
		path, obstacle, header, refused, accepted, folder string
		outage                                            bool
	}{
		{"svc=%{svc}", "svc=a", "svc", "a", "id=7", "svc=id%3D7", false},
		{"%Y/x", "1970", "timestamp", "0", "960000000000", "2000/x", false},
		{"%Y/x", "2000", "timestamp", "960000000000", "0", "", true},
	} {
		synctest.Test(t, func(t *testing.T) { // it is 2000
			w, dir := &world{}, t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, c.obstacle), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			var dead []string
			env := w.env(true)
			env.DeadLetter = func(s *record.Slab, i int, code, _ string) { dead = append(dead, code+" "+string(s.Body(i))) }
			texts := hdfsTexts(dir+"/"+c.path, "DataStream", "", "", "")
			texts["hdfs.timeZone"] = "UTC"
			s := hdfsSink(t, env, texts)
			slab := record.NewSlab(0)
			for i, value := range []string{c.refused, c.accepted} {
				slab.Append([]byte(value))
				slab.SetHeader(i, c.header, []byte(value))
			}
			batch := &api.Batch{Views: []record.View{slab.View()}}
			if c.outage {
				if err := s.Deliver(t.Context(), batch); err == nil || dead != nil {
					t.Errorf("%+v: Deliver = %v, dead letters %q; want the batch held", c, err, dead)
				}
				return
			}
			deliverAndCommit(t, w, s, batch)
			paths, contents := hdfsFiles(t, filepath.Join(dir, c.folder))
			if len(paths) != 1 || string(contents[paths[0]]) != c.accepted+"\n" || !slices.Equal(dead, []string{"refused " + c.refused}) {
				t.Errorf("%+v: wrote %q, dead letters %q", c, contents, dead)
			}
		})
	}
}
