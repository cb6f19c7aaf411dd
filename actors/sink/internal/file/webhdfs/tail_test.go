package webhdfs

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

func TestAFileIsTruncatedOnlyOnceItsEndIsSaved(t *testing.T) {
	const content = "old\nnew\n"
	var readable, truncated atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply := `{"boolean":true}`
		switch query := r.URL.Query(); query.Get("op") {
		case "GETFILESTATUS":
			reply = `{"FileStatus":{"type":"FILE","length":8}}`
		case "GETXATTRS":
			reply = fmt.Sprintf(`{"XAttrs":[{"name":%q,"value":"0x%x"}]}`, file.CommittedAttribute, file.EncodeMark(4))
		case "TRUNCATE":
			truncated.Store(query.Get("newlength") == "4")
		case "OPEN":
			if !query.Has("datanode") {
				http.Redirect(w, r, "http://"+r.Host+r.RequestURI+"&datanode=true", http.StatusTemporaryRedirect)
				return
			}
			offset, _ := strconv.Atoi(query.Get("offset"))
			if reply = content[offset:]; !readable.Load() {
				reply = reply[:1]
			}
		}
		_, _ = io.WriteString(w, reply)
	}))
	defer server.Close()
	data := t.TempDir()
	b := open(t, file.Location{
		URL: &url.URL{Scheme: "webhdfs", Host: server.Listener.Addr().String()}, Dir: "/logs", Timeout: time.Minute,
		Replays: true, StagingDir: filepath.Join(data, "staging", "a1", "k1"), Log: slog.New(slog.DiscardHandler),
	})
	rec := file.Record{Dir: "/logs", Path: "a.tmp", Final: "a", ID: newToken(), Length: 4}
	rec.Path = inUseName(rec)
	if _, err := b.Recover(rec); err == nil || truncated.Load() {
		t.Fatalf("with an unreadable end: error %v, truncated %t", err, truncated.Load())
	}
	readable.Store(true)
	_, err := b.Recover(rec)
	tails, _ := filepath.Glob(filepath.Join(data, "tails", "*"))
	if err != nil || !truncated.Load() || len(tails) != 1 {
		t.Fatalf("error %v, truncated %t, tails %q", err, truncated.Load(), tails)
	}
	if saved, err := os.ReadFile(tails[0]); string(saved) != "new\n" {
		t.Errorf("saved %q, %v; want the second line", saved, err)
	}
}
