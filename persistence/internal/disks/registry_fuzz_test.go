package disks

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzDiskList(f *testing.F) {
	f.Add(`{"id":"a","main":"/m","last":1,"disks":[{"number":1,"path":"/d","stamps":["s"],"draining":true}]}`, true)
	f.Add(checksum.Line(`{"id":"a"}`), false)
	path := filepath.Join(f.TempDir(), "list")
	f.Fuzz(func(t *testing.T, text string, addChecksum bool) {
		fuzztest.LimitAllocation(t, len(text))
		if addChecksum {
			text = checksum.Line(text)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var list, again registry
		if storedir.ReadLine(path, &list) != nil {
			return
		}
		if err := errors.Join(writeLine(path, list), storedir.ReadLine(path, &again)); err != nil || !reflect.DeepEqual(again, list) {
			t.Errorf("wrote %+v, and read %+v (%v)", list, again, err)
		}
	})
}
