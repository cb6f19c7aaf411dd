package kafkaclient

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A member joins again by itself when its coordinator is back.
func TestAConsumerOutlivesARestartOfItsCoordinator(t *testing.T) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	for _, err := range []error{refused, io.EOF, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.UnknownMemberID, context.Canceled} {
		if got := FetchError(kgo.NewErrFetch(&kgo.ErrGroupSession{Err: err})); got != nil {
			t.Errorf("a session that ended with %v ends the consumer: %v", err, got)
		}
	}
	for _, err := range []error{&kgo.ErrGroupSession{Err: kerr.GroupAuthorizationFailed}, &kgo.ErrGroupSession{Err: kerr.FencedInstanceID}, kerr.TopicAuthorizationFailed} {
		if FetchError(kgo.NewErrFetch(err)) == nil {
			t.Errorf("%v does not end the consumer", err)
		}
	}
}

func TestARecordCannotControlATerminal(t *testing.T) {
	print, err := Printer("text", `%k\t%v\n`)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	w, r := bufio.NewWriter(&out), &kgo.Record{Key: []byte("\x1b[2J"), Value: []byte("ü\r\x9b")}
	err = errors.Join(escaping(print)(w, r), print(w, r), w.Flush())
	if want := `\x1b[2J` + "\t" + `ü\r\x9b` + "\n\x1b[2J\tü\r\x9b\n"; err != nil || out.String() != want {
		t.Errorf("a terminal and then a pipe get %q, %v; want %q", out.String(), err, want)
	}
}

func TestAnyTimestampIsPrintedAsJSON(t *testing.T) {
	printRecord, err := Printer("json", "")
	if err != nil {
		t.Fatal(err)
	}
	for ms, want := range map[int64]string{1800000000000: "2027-01-15T08:00:00Z", 1800000000120: "2027-01-15T08:00:00.12Z", 253402300800000: "10000-01-01T00:00:00Z"} {
		var line strings.Builder
		w := bufio.NewWriter(&line)
		if err := errors.Join(printRecord(w, &kgo.Record{Timestamp: time.UnixMilli(ms)}), w.Flush()); err != nil || !strings.Contains(line.String(), `"time":"`+want+`"`) {
			t.Errorf("the timestamp %d is printed as %s (%v), want %s", ms, line.String(), err, want)
		}
	}
}
