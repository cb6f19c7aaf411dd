package main

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// devVersion is that of a build before the first tag, or without Git's history.
const devVersion = "0.1.0-dev"

// Set with -ldflags "-X main.version=... -X main.commit=...". They override what Go has recorded.
var version, commit string

// pseudoVersion ends the version that Go gives to a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// build tells the binary apart from others.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func (b build) String() string {
	return fmt.Sprintf("sluice %s %s %s %s", b.Version, cli.OrDash(b.Revision), b.Go, b.Platform)
}

func thisBuild() build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return describeBuild(info, version, commit)
}

func describeBuild(info *debug.BuildInfo, version, commit string) build {
	b := build{Version: devVersion, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	module := strings.TrimSuffix(info.Main.Version, "+dirty")
	if number, ok := strings.CutPrefix(module, "v"); ok && !strings.HasPrefix(number, "0.0.0-") {
		b.Version = number
	}
	if m := pseudoVersion.FindStringSubmatch(module); m != nil { // all that go install MODULE@COMMIT records
		b.Revision = m[1]
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	b.Version, b.Revision = cmp.Or(version, b.Version), cmp.Or(commit, b.Revision)
	return b
}

func newVersion() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Example: `  sluice version
  sluice version -o json`,
		Args: cobra.NoArgs,
	}
	form := cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		b := thisBuild()
		return cli.Report(cmd.OutOrStdout(), *form, b, "%s\n", b)
	}
	return cmd
}
