package taildir_test

import (
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// storedInGzip keeps the newlines of text in the raw bytes.
func (tl *tail) storedInGzip(text string) string {
	var b strings.Builder
	z, err := gzip.NewWriterLevel(&b, gzip.NoCompression)
	tl.do(err)
	_, err = z.Write([]byte(text))
	tl.do(errors.Join(err, z.Close()))
	return b.String()
}

func TestFilesThatWereReadRawOrTwiceAreNotDeliveredAgain(t *testing.T) {
	tl := newTail(t, `.*\.log.*`, "gzipFiles", "raw", "copyTruncate", "false", "idleTimeout", "20")
	tl.write("app.log.2.gz", tl.storedInGzip("old\n"))
	tl.write("app.log.1", "copied\n")
	tl.write("app.log", "one\n")
	tl.start().out.Wait(t, "all three files", func() bool {
		bodies := tl.out.Bodies()
		raw := slices.ContainsFunc(bodies, func(body string) bool { return strings.HasSuffix(body, "old") })
		return raw && slices.Contains(bodies, "copied") && slices.Contains(bodies, "one")
	})
	tl.stop()
	delete(tl.settings, "gzipFiles")
	delete(tl.settings, "copyTruncate")
	tl.do(os.Rename(tl.path("app.log.2.gz"), tl.path("app.log.3.gz")))
	tl.archive("app.log.1", "app.log.2.gz")
	tl.write("app.log", "two\n")
	tl.rotate("copytruncate", "app.log.1")
	tl.start().wantsOnly("two")
	tl.wantsLost(0)
}

func TestACompressedFileThatFlumeHasReadIsNotDeliveredAgain(t *testing.T) {
	tl := newTail(t, `.*\.log.*`)
	packed := tl.storedInGzip("old\nolder\n")
	tl.write("app.log.1.gz", packed)
	path := tl.path("app.log.1.gz")
	text := fmt.Appendf(nil, `[{"inode":%d,"pos":%d,"file":%q}]`, inode(t, path), strings.LastIndexByte(packed, '\n')+1, path)
	tl.do(os.WriteFile(tl.settings["positionFile"], text, 0o644))
	tl.start().wantsOnly()
}
