package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Stopped is an agent that does not run.
type Stopped struct {
	Name string
	// Node has the store's directory and settings.
	Node config.Node
	// Agent is nil if it was deployed, so that its definition is in the store.
	Agent      *topologies.Agent
	Properties map[string]string
}

// Rewind rewinds a source, and prints the moves in the given form.
func (s Stopped) Rewind(cmd *cobra.Command, form, source string, r rewind.Request) error {
	dir, err := filepath.Abs(s.Node.Dir)
	if err != nil {
		return err
	}
	store, err := s.open(cmd, dir, r.DryRun)
	if err != nil {
		return err
	}
	cmd.PrintErrln("store:", terminal.Escape(dir))
	a := s.Agent
	if a == nil {
		options := daemon.LoadOptions{AllowExec: s.Node.AllowExec, Inspect: true, Java: cli.Java(cmd, s.Properties)}
		a, err = daemon.StoredAgent(store, dir, s.Name, s.Properties, options)
	}
	if err == nil {
		err = checkReachable(a, source)
	}
	var moves []rewind.Move
	if err == nil {
		moves, err = agent.Rewind(cmd.Context(), builtin.Kinds(), store, dir, a, source, r)
	}
	if err := errors.Join(err, store.Close()); err != nil {
		return err
	}
	if len(moves) == 0 {
		return fmt.Errorf("source %s has no position in this store, or all that it has read is gone; use the agent's own flags and working directory, on the node where it runs", source)
	}
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), map[string]any{"store": dir, "agent": a.Name, "source": source, "dryRun": r.DryRun, "positions": moves})
	}
	return writeMoves(cmd.OutOrStdout(), moves, r.DryRun)
}

// checkReachable refuses a source whose Kafka is the stopped node. That address is no name to look up.
func checkReachable(a *topologies.Agent, source string) error {
	for _, c := range a.Sources {
		if c.Name == source && c.Kind.Has(kinds.KafkaClient) && strings.Contains(c.Settings.Afresh().String("kafka.bootstrap.servers"), kafka.InsideAddr) {
			return fmt.Errorf("source %s reads the cluster of this node, which is stopped; start the node, undeploy the topology, move the source's group with sluice group seek, and deploy again", source)
		}
	}
	return nil
}

func (s Stopped) open(cmd *cobra.Command, dir string, dryRun bool) (store *persistence.Store, err error) {
	if err := persistence.CheckMainDirectory(dir); err != nil {
		return nil, err
	}
	if !storedir.Exists(dir) {
		return nil, fmt.Errorf("there is no store in %s; use the agent's own flags, user and working directory, or name its store with --data", dir)
	}
	if err := checkOwner(dir); err != nil {
		return nil, err
	}
	o := persistence.Options{
		Offline: true, KeepFormat: dryRun, MinFree: s.Node.MinFree, Disks: s.Node.Disks, MainDiskLogs: broker.MainDiskLogs(),
		Log: cli.NewLogger(cmd.ErrOrStderr(), "warn"),
	}
	if o.Keys, err = agent.StoreKeys(s.Node.EncryptionKeyFile, s.Agent); err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	store, err = persistence.Open(dir, o)
	if errors.Is(err, persistence.ErrInUse) {
		return nil, fmt.Errorf("%w; stop it, rewind, and start it again", err)
	}
	return store, err
}

// checkOwner keeps root from leaving files in the store that the agent's user cannot open.
func checkOwner(dir string) error {
	info, err := os.Stat(filepath.Join(dir, "badger"))
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 && st.Uid != 0 {
		return fmt.Errorf("the store in %s belongs to user %d; run this command as that user, with sudo -u '#%[2]d'", dir, st.Uid)
	}
	return nil
}

func writeMoves(w io.Writer, moves []rewind.Move, dryRun bool) error {
	var rows [][]string
	moved := false
	for _, m := range moves {
		rows = append(rows, []string{m.Name, m.From, m.To, amount(m)})
		moved = moved || m.Amount != 0
	}
	if err := cli.Table(w, "INPUT FROM TO READ-AGAIN", rows); err != nil {
		return err
	}
	outcome := "rewound: the source reads this again at its next start"
	switch {
	case !moved:
		outcome = "nothing to read again: the source is not past that position"
	case dryRun:
		outcome = "dry run: nothing was changed"
	}
	_, err := fmt.Fprintln(w, outcome)
	return err
}

func amount(m rewind.Move) string {
	switch {
	case m.Amount == rewind.Unknown:
		return "unknown"
	case m.Unit == "bytes" && m.Amount >= 1<<10:
		return cli.BinarySize(m.Amount)
	case m.Amount == 1:
		return "1 " + strings.TrimSuffix(m.Unit, "s")
	}
	return fmt.Sprintf("%d %s", m.Amount, m.Unit)
}
