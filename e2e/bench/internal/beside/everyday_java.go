package beside

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/sluicehq/sluice/internal/load/loadgen"
)

//go:embed DefaultClients.java
var defaultClients []byte

// javaClients runs Kafka's own producers and consumers. An operation is a record that every group
// has read. It returns after the first, so the start of the JVM and of the groups does not count.
func javaClients(a *application, t *checkedTopic) error {
	cmd, err := javaCommand(a)
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return err
	}
	context.AfterFunc(a.running, func() { _ = stdin.Close() }) // Wait reports what goes wrong

	starting, started := context.WithCancel(a.ctx)
	defer started()
	a.loops.Go(func() {
		var acked, read, counted int64
		for lines := bufio.NewScanner(stdout); lines.Scan(); counted = read {
			_, err := fmt.Sscan(lines.Text(), &acked, &read)
			a.check(err)
			if a.operations.Add(read - counted); read > 0 {
				started()
			}
		}
		if err := cmd.Wait(); err != nil {
			a.fail(fmt.Errorf("the Java clients: %w: %s", err, &stderr))
		}
		t.acked.Store(acked)
		a.check(t.expectRead(read))
	})
	<-starting.Done()
	return nil
}

// javaCommand writes the program and its input beside the servers' directories.
func javaCommand(a *application) (*exec.Cmd, error) {
	properties := "bootstrap.servers=" + a.Brokers[0] + "\n"
	if a.Compressed {
		properties += "compression.type=lz4\n"
	}
	if a.Password != "" {
		properties += fmt.Sprintf(javaLogin, a.Keystore, superUser, a.Password)
	}
	var text []byte
	for i, value := 0, loadgen.TextValues(a.Size); i < 4096; i++ {
		text = append(text, value(i)...)
	}
	source, config, values := filepath.Join(a.Dir, "DefaultClients.java"), filepath.Join(a.Dir, "client.properties"), filepath.Join(a.Dir, "values")
	err := errors.Join(os.WriteFile(source, defaultClients, 0o600), os.WriteFile(config, []byte(properties), 0o600), os.WriteFile(values, text, 0o600))
	return exec.CommandContext(a.ctx, a.Java[0], append(a.Java[1:], source, config, a.topic, values,
		strconv.Itoa(a.Size), strconv.Itoa(a.Producers), strconv.Itoa(a.Groups))...), err
}
