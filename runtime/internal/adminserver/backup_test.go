package adminserver_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver"
)

func TestABackupIsServedOnTheSocketAndNotOverTCP(t *testing.T) {
	const data = "all the node's data"
	s := adminserver.NewFor(healthy(), adminserver.Options{Log: quiet, Backup: func(_ context.Context, w io.Writer) error {
		_, err := io.WriteString(w, data)
		return err
	}})
	dir := t.TempDir()
	addr, err := s.ListenTCP("127.0.0.1:0")
	if err := errors.Join(err, s.ListenUnix(dir)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close(context.Background()) }()
	fetch := func(server string) (string, error) {
		c, err := admin.NewClient(server)
		if err != nil {
			return "", err
		}
		r, err := c.Backup(t.Context())
		if err != nil {
			return "", err
		}
		b, err := io.ReadAll(r)
		return string(b), errors.Join(err, r.Close())
	}
	if got, err := fetch(dir); got != data {
		t.Errorf("on the socket: got %q, %v", got, err)
	}
	if got, err := fetch("http://" + addr.String()); err == nil || !strings.Contains(err.Error(), "Unix socket") {
		t.Errorf("over TCP: got %q, %v; want a refusal", got, err)
	}
}

func TestAStalledBackupDoesNotHoldUpClose(t *testing.T) {
	s := adminserver.NewFor(healthy(), adminserver.Options{Log: quiet, Backup: func(_ context.Context, w io.Writer) (err error) {
		for chunk := make([]byte, 1<<20); err == nil; {
			_, err = w.Write(chunk)
		}
		return err
	}})
	dir := t.TempDir()
	if err := s.ListenUnix(dir); err != nil {
		t.Fatal(err)
	}
	c := newClient(t, dir)
	unread, err := c.Backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unread.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := s.Close(ctx); err != nil {
		t.Errorf("Close: %v", err)
	}
}
