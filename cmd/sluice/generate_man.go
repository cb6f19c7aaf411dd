package main

import (
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

func newGenerateMan() *cobra.Command {
	return &cobra.Command{
		Use:   "man DIR",
		Short: "Write a man page for each command",
		Long:  `Writes sluice.1, sluice-serve.1 and so on into DIR. SOURCE_DATE_EPOCH sets their date.`,
		Example: `  sluice generate man /usr/local/share/man/man1
  sluice generate man ~/.local/share/man/man1`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := newRoot()
			root.DisableAutoGenTag = true
			escapeFlagHelp(root)
			return doc.GenManTree(root, &doc.GenManHeader{Source: "sluice " + thisBuild().Version, Manual: "sluice manual"}, args[0])
		},
	}
}

// escapeFlagHelp keeps wildcards: the generator reads help as Markdown, where two make emphasis.
func escapeFlagHelp(cmd *cobra.Command) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { f.Usage = strings.ReplaceAll(f.Usage, "*", `\*`) })
	for _, sub := range cmd.Commands() {
		escapeFlagHelp(sub)
	}
}
