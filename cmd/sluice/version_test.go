package main

import (
	"runtime/debug"
	"testing"
)

func TestEveryWayToBuildStampsTheVersionAndTheCommit(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef01234567"
	git := []debug.BuildSetting{{Key: "vcs.revision", Value: hash}}
	for _, c := range []struct {
		how, module           string
		settings              []debug.BuildSetting
		version, commit, want string
	}{
		{how: "go run", module: "(devel)", want: devVersion + " "},
		{how: "go build before the first tag", module: "v0.0.0-20260102030405-0123456789ab+dirty", settings: git, want: devVersion + " " + hash},
		{how: "go build at a tag", module: "v1.2.3", settings: git, want: "1.2.3 " + hash},
		{how: "go install at a tag", module: "v1.2.3-rc.1", want: "1.2.3-rc.1 "},
		{how: "go install before the first tag", module: "v0.0.0-20260102030405-0123456789ab", want: devVersion + " 0123456789ab"},
		{how: "go install after a tag", module: "v1.2.4-0.20260102030405-0123456789ab", want: "1.2.4-0.20260102030405-0123456789ab 0123456789ab"},
		{how: "-X main.version", module: "v1.2.3", settings: git, version: "9", want: "9 " + hash},
		{how: "-X main.commit", module: "(devel)", commit: "abc", want: devVersion + " abc"},
	} {
		b := describeBuild(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}, c.version, c.commit)
		if got := b.Version + " " + b.Revision; got != c.want {
			t.Errorf("%s: version and commit are %q, want %q", c.how, got, c.want)
		}
	}
}
