package hadoopconf_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/text/textfile/textfiletest"
)

func TestAFileIsTheSameHoweverItWasSaved(t *testing.T) {
	const text = `<?xml version="1.0" encoding="UTF-8"?>
<configuration>
<property><name>a</name><value>é</value></property>
<property><name>b</name><value>x` + "\u200b" + `</value></property>
</configuration>
`
	dir := t.TempDir()
	path := filepath.Join(dir, "core-site.xml")
	want := []string{path + `:4: "b" has the invisible character U+200B (zero-width space)`}
	for how, saved := range textfiletest.Saved(text) {
		if err := os.WriteFile(path, saved, 0o600); err != nil {
			t.Fatal(err)
		}
		conf, err := hadoopconf.LoadFrom([]string{dir}, "core-site.xml")
		if err != nil || conf.Get("a") != "é" || !slices.Equal(conf.Warnings(), want) {
			t.Errorf("%s: got %q with %q, %v", how, conf.Get("a"), conf.Warnings(), err)
		}
	}
}
