package taildir

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// A log is opened while it is empty, and is then written, compressed and deleted before its first turn.
// Its header is that of an earlier log, so it may be a copy and gets no stream ahead of that turn.
func TestALogThatIsRotatedBeforeItsFirstTurnIsLeftToThatTurn(t *testing.T) {
	for name, notice := range map[string]func(files *fileSet, log string) error{
		"by a listing": func(files *fileSet, _ string) error { return files.list() },
		"by an event":  func(files *fileSet, log string) error { files.created(log); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			must := func(errs ...error) {
				t.Helper()
				if err := errors.Join(errs...); err != nil {
					t.Fatal(err)
				}
			}
			log := filepath.Join(t.TempDir(), "app.log")
			header := strings.Repeat("#", printMax) + "\n"
			settings := map[string]string{"filegroups": "g", "filegroups.g": log, "positionFile": filepath.Join(t.TempDir(), "position.json")}
			source := sourcetest.New(t, New, "taildir", settings, sourcetest.Env(t)).(*taildir)
			source.files.startWatching()
			defer source.files.close()

			must(os.WriteFile(log, []byte(header+"first\n"), 0o644), source.files.list())
			must(source.rotations.start(t.Context(), func() {}))
			must(os.Remove(log), os.WriteFile(log, nil, 0o644), source.files.list())

			text := []byte(header + "second\n")
			var packed bytes.Buffer
			compressor := gzip.NewWriter(&packed)
			_, err := compressor.Write(text)
			must(err, compressor.Close(), os.WriteFile(log, text, 0o644), os.WriteFile(log+".1.gz", packed.Bytes(), 0o644))
			must(os.Remove(log), os.WriteFile(log, nil, 0o644), notice(source.files, log))

			if source.rotations.check(t.Context()) {
				t.Error("the check is complete while the log has no stream, so a crash would lose it")
			}
			if n := len(source.rotations.unstored); n > 0 {
				t.Errorf("%d streams are to be read from rotated files, so the log would be delivered twice", n)
			}
		})
	}
}
