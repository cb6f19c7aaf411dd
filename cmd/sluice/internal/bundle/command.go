package bundle

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

const cpuProfileMax = 5 * time.Minute

// Command is sluice debug. version describes this binary.
func Command(version string) *cobra.Command {
	const example = `  sluice debug bundle
  sluice debug bundle n1.zip --server /var/lib/sluice --cpu-profile 30s`
	debug := &cobra.Command{Use: "debug", Short: "Collect what a bug report needs", Example: example}
	cmd := &cobra.Command{
		Use:   "bundle [FILE]",
		Short: "Write a node's settings, state, profiles and recent log to a zip file",
		Long: `Writes one zip file for a bug report: settings, topology files, status, the cluster, the actor
tree, metrics, goroutines, profiles, the recent log and versions. Secrets are masked, and no
events or records are collected. FILE must not exist; it defaults to sluice-debug-TIME.zip,
and only its owner can read it.

It needs the admin role, and for goroutines and profiles it must run on the node's machine.
A part that fails is listed, here and in the zip's manifest.json, and the rest is collected.`,
		Example: example,
		Args:    cobra.MaximumNArgs(1),
	}
	debug.AddCommand(cmd)
	form, client := cli.WithOutput(cmd), nodeflags.AboutOneNode(cmd, nodeflags.WithNode(cmd))
	o := Options{Client: version, Progress: func(done, total int, part string) { cmd.PrintErrf("[%2d/%d] %s\n", done+1, total, part) }}
	cmd.Flags().DurationVar(&o.CPUProfile, "cpu-profile", 5*time.Second, "length of the CPU profile, in whole seconds up to 5m; 0 leaves it out")
	cmd.Flags().DurationVar(&o.Timeout, "timeout", 15*time.Second, "how long to wait for each part")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.CPUProfile < 0 || o.CPUProfile > cpuProfileMax || o.CPUProfile%time.Second != 0 {
			return &cli.UsageError{Err: fmt.Errorf("--cpu-profile %v: want whole seconds from 0s to 5m", o.CPUProfile)}
		}
		if o.Timeout <= 0 {
			return &cli.UsageError{Err: fmt.Errorf("--timeout %v: want more than 0", o.Timeout)}
		}
		node, err := client()
		if err != nil {
			return err
		}
		path := time.Now().UTC().Format("sluice-debug-20060102-150405.zip")
		if len(args) > 0 {
			path = args[0]
		}
		m, err := writeFile(cmd, path, node, o)
		if err != nil {
			return err
		}
		return report(cmd.OutOrStdout(), *form, path, m)
	}
	return debug
}

// writeFile leaves no file behind if it fails.
func writeFile(cmd *cobra.Command, path string, node *admin.Client, o Options) (Manifest, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return Manifest{}, fmt.Errorf("%s exists; delete it or name another file", path)
	}
	if err != nil {
		return Manifest{}, err
	}
	m, err := Write(cmd.Context(), f, node, o)
	if err := errors.Join(err, f.Close()); err != nil {
		return m, errors.Join(err, os.Remove(path))
	}
	return m, nil
}

func report(w io.Writer, form, path string, m Manifest) error {
	if form == "json" {
		return cli.WriteJSON(w, struct {
			File string `json:"file"`
			Manifest
		}{path, m})
	}
	text := fmt.Sprintf("wrote %s with %s\n", path, plural.Count(len(m.Files)+1, "file"))
	for _, missing := range m.Missing {
		text += fmt.Sprintf("missing %s: %s\n", missing.Part, cli.FirstLine(missing.Reason))
	}
	_, err := io.WriteString(w, text+"Secrets are masked. Names, addresses, paths and error texts are not: read it before you share it.\n")
	return err
}
