package harness

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Kcat is the command-line client built on librdkafka, which shares no code with
// the client that the other tests use.
type Kcat struct {
	Served
	T *testing.T
}

const kcatMax = 60 * time.Second

// Run runs kcat with in as its input, and returns what it printed.
func (k *Kcat) Run(in string, args ...string) string {
	k.T.Helper()
	out, err := k.Try(in, args...)
	if err != nil {
		k.T.Fatalf("kcat %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (k *Kcat) Try(in string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(k.T.Context(), kcatMax)
	defer cancel()
	c := exec.CommandContext(ctx, "kcat", append([]string{"-b", k.Addr, "-X", "socket.timeout.ms=10000"}, args...)...)
	c.Stdin = strings.NewReader(in)
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	if err := c.Run(); err != nil {
		return out.String(), fmt.Errorf("%w: %s", err, errs.String())
	}
	return out.String(), nil
}

func (k *Kcat) Want(what, got, want string) {
	k.T.Helper()
	if got != want {
		k.T.Errorf("%s: got %.200q (%d bytes), want %.200q (%d bytes)", what, got, len(got), want, len(want))
	}
}
