package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// onTerminal returns what write prints to a pseudo-terminal with so many columns.
func onTerminal(t *testing.T, columns uint16, write func(io.Writer)) string {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals: %v", err)
	}
	defer func() { _ = screen.Close() }()
	fd := int(screen.Fd())
	check(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	check(unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: columns}))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	check(err)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_WRONLY|unix.O_NOCTTY, 0)
	check(err)
	go func() {
		write(tty)
		_ = tty.Close()
	}()
	text, _ := io.ReadAll(screen) // it ends with EIO
	return strings.ReplaceAll(string(text), "\r", "")
}

func widestLine(text string) (n int) {
	for line := range strings.SplitSeq(text, "\n") {
		n = max(n, terminal.Width(line))
	}
	return n
}

func TestTablesFitATerminalButNotAPipe(t *testing.T) {
	topic := strings.Repeat("orders.", 8) + "v1"
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topic))
	t.Cleanup(c.Close)
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", c.ListenAddrs()[0])
	client := kadm.NewClient(newKafkaClient(t, kgo.SeedBrokers(c.ListenAddrs()...)))
	committed := kadm.Offsets{}
	committed.AddOffset(topic, 0, 0, -1)
	if err := client.CommitAllOffsets(t.Context(), "billing", committed); err != nil {
		t.Fatal(err)
	}
	command := func(line string) func(io.Writer) {
		return func(w io.Writer) { run(strings.Fields(line), w, io.Discard) }
	}
	piped := func(write func(io.Writer)) string {
		var out strings.Builder
		write(&out)
		return out.String()
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"deployed": [{"name": "shop", "agents": ["a1"]}], "agents": [{"name": "a1", "sinks": [
			{"name": "k1", "reason": "connect to 127.0.0.1:4141: dial tcp 127.0.0.1:4141: connect: connection refused"}]}]}`)
	}))
	defer node.Close()
	tree := admin.ActorNode{Name: "n1", Children: []admin.ActorNode{
		{Name: "__consumer_offsets-0", Path: "broker/partition/__consumer_offsets-0", Kind: "partition", Reason: "the disk is full"},
	}}
	for want, write := range map[string]func(io.Writer){
		topic:                 command("group describe billing"),
		"refused":             command("topology describe --server " + node.URL),
		"positionFile":        command("explain taildir"),
		tree.Children[0].Path: func(w io.Writer) { _ = inspect.WriteTree(w, tree, false) },
	} {
		if got := piped(write); widestLine(got) <= 100 {
			t.Errorf("want unbroken rows in a pipe, got\n%s", got)
		}
		for columns, limit := range map[uint16]int{0: 100, 80: 80, 100: 100} {
			if got := onTerminal(t, columns, write); widestLine(got) > limit || !strings.Contains(got, want) {
				t.Errorf("want %s within %d columns, got\n%s", want, limit, got)
			}
		}
	}
	kafkas := command("kafka-consumer-groups --describe --group billing")
	if got, want := onTerminal(t, 100, kafkas), piped(kafkas); got != want || !strings.Contains(got, topic) {
		t.Errorf("Kafka's format on a terminal is\n%s\nwant\n%s", got, want)
	}
}
