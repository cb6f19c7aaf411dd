package configs_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	docsPage   = "../../docs/reference/kafka-configs.md"
	docsMarker = "<!-- Generated from here on: SLUICE_ACCEPT=1 go test ./topologies/configs -->\n"
)

func TestTheDocsListEveryConfig(t *testing.T) {
	page, err := os.ReadFile(docsPage)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, _ := strings.Cut(string(page), docsMarker)
	want := prose + docsMarker
	for _, kind := range []string{"topic", "broker", "group"} {
		want += docsSection(kind, kafkaConfigs(t))
	}
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(docsPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is out of date; run SLUICE_ACCEPT=1 go test ./topologies/configs", docsPage)
	}
}

func docsSection(kind string, kafka []kafkaConfig) string {
	var honoured, fixed string
	noEffect, refused := map[string][]string{}, map[string][]string{}
	for _, c := range tables[kind] {
		switch {
		case c.Passive:
			noEffect[c.Why] = append(noEffect[c.Why], code(c.Name))
		case c.Refused:
			refused[c.Why] = append(refused[c.Why], code(c.Name))
		case c.Only != "":
			fixed += fmt.Sprintf("| %s | %s | %s |\n", code(c.Name), code(c.Only), c.Why)
		default:
			standard := code(c.Default)
			at := slices.IndexFunc(kafka, func(k kafkaConfig) bool { return k.kind == kind && k.name == c.Name })
			if at >= 0 && kafka[at].standard != "" && kafka[at].standard != c.Default {
				standard += " (Kafka: " + code(kafka[at].standard) + ")"
			}
			honoured += fmt.Sprintf("| %s | %s | %s | %s |\n", code(c.Name), strings.TrimSpace(standard), howToSet(&c), c.Doc)
		}
	}
	title := strings.ToUpper(kind[:1]) + kind[1:]
	return "\n## " + title + " configs\n" +
		"\n### Honoured\n\n| config | default | set | meaning |\n|---|---|---|---|\n" + honoured +
		"\n### One value only\n\n| config | value | why |\n|---|---|---|\n" + fixed +
		"\n### Accepted, no effect\n" + byReason(noEffect) +
		"\n### Refused\n" + byReason(refused)
}

func howToSet(c *configs.Config) string {
	switch {
	case c.ReadOnly && c.Flag != "":
		return code(c.Flag)
	case c.ReadOnly:
		return "at start"
	case c.Shared:
		return code(c.Flag) + ", or live for all brokers"
	case c.Flag != "":
		return code(c.Flag) + ", or live"
	}
	return "live"
}

func byReason(names map[string][]string) string {
	var rows []string
	for why, list := range names {
		rows = append(rows, fmt.Sprintf("| %s | %s |\n", strings.Join(list, ", "), why))
	}
	slices.Sort(rows)
	return "\n| configs | why |\n|---|---|\n" + strings.Join(rows, "")
}

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + strings.NewReplacer("9223372036854775807", "2^63-1", "2147483647", "2^31-1").Replace(text) + "`"
}
