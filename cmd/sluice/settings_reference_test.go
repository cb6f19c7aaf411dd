package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestTheSettingsReferenceIsCurrent(t *testing.T) {
	want, err := os.ReadFile("testdata/settings_preface.md")
	if err != nil {
		t.Fatal(err)
	}
	shown := func(value string) string {
		if value == "" {
			return "empty"
		}
		return "`" + value + "`"
	}
	serve, agent := newServe().Flags(), newAgent().Flags()
	for _, name := range config.Names() {
		flag := serve.Lookup(name)
		if flag == nil {
			t.Fatalf("sluice serve has no flag for the setting %s", name)
		}
		inAgent := ""
		if f := agent.Lookup(name); f != nil {
			if inAgent = "yes"; f.DefValue != flag.DefValue {
				inAgent += ", default " + shown(f.DefValue)
			}
		}
		meaning, _ := config.Meaning(name)
		meaning = strings.NewReplacer("|", `\|`, "__", `\_\_`).Replace(meaning)
		want = fmt.Appendf(want, "| `--%s` | `%[1]s` | `%s` | %s | %s | %s |\n", name, config.Variable(name), shown(flag.DefValue), inAgent, meaning)
	}
	const page = "../../docs/reference/settings.md"
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(page, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != string(want) {
		t.Errorf("%s is out of date (%v); run SLUICE_ACCEPT=1 go test ./cmd/sluice -run Settings", page, err)
	}
}
