package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
)

// parsedFlags lists the flags that a command line sets, and what is said about it.
func parsedFlags(t *testing.T, args, optsFiles []string) string {
	t.Helper()
	root := newRoot()
	var out bytes.Buffer
	args, err := flumeng.Rewrite(root, args, &out)
	if err != nil {
		return err.Error()
	}
	cmd, args, _ := root.Find(args)
	if err = cmd.ParseFlags(args); err != nil {
		return err.Error()
	}
	flumeng.ApplyOpts(cmd.Flags(), optsFiles, &out)
	var set []string
	cmd.Flags().Visit(func(f *pflag.Flag) { set = append(set, f.Name+"="+f.Value.String()) })
	return strings.Join(append(set, cmd.Flags().Args()...), " ") + strings.ReplaceAll(out.String(), "warning: the argument", "")
}

func TestEverySpellingOfFlumeNG(t *testing.T) {
	t.Setenv("FLUME_JAVA_OPTS", "")
	for line, want := range map[string]string{ // _ is a space within an argument
		"agent -name a1 -conf-file f -conf c":              "conf=c conf-file=[f] name=a1",
		"node --name=a1 -conf-file=f -n=a2":                "conf-file=[f] name=a2",
		"agent --na a1 -conf-f f -no -poll 5 --b=d":        "backup-directory=d conf-file=[f] name=a1 no-reload-conf=true poll-interval=5",
		"agent -na a1 -zkC h -zkB=/p":                      "name=a1 zkBasePath=/p zkConnString=h",
		"agent -namea1 -ff.conf":                           "conf-file=[f.conf] name=a1",
		"agent -na -f f":                                   "conf-file=[f] name=a",
		"agent -dn a1 -cconf --lenient --data -x":          "conf=conf data=-x dryrun=true lenient=true name=a1",
		"agent -u http://h/?a=b -user u -pwd p -prov C":    "conf-password=p conf-provider=C conf-uri=[http://h/?a=b] conf-user=u",
		"agent -n -Da=b,c -Xmx1g -XX:+UseG1GC a1 -D e=f":   `define=["a=b,c",e=f] java=[mx1g,X:+UseG1GC] name=a1`,
		"agent -javaagent:a.jar -C a:b --plugins-path p":   "classpath=[a:b] plugins-path=[p]",
		`agent -n_a1 -f "f" -f my_file --allow-exec=false`: "allow-exec=false conf-file=[f,my file] name=a1",
		"agent -Dflume.root.logger=INFO, console":          `"console" is ignored`,
		"agent - Dx=y":                `"Dx=y" is ignored`,
		"agent --allow-exec false -d": "allow-exec=false dryrun=true",
		"agent --zk h":                "write --zkBasePath or --zkConnString",
		"agent --nmae a1":             "unknown flag: --nmae",
		"agent -f":                    "needs an argument",
		"avro-client -c conf -host h -p41414 -filename=f --R r -dirname d -Da=b": "conf=conf define=[a=b] dirname=d filename=f headerFile=r host=h port=41414",
		"import flume-channel -name a1 -conf-file f -conf c --dry-run -o json":   "conf=c conf-file=[f] dry-run=true name=a1 output=json",
		"import flume-channel -na a1 -ff.conf dry-run":                           "conf-file=[f.conf] name=a1 dry-run",
		"import flume-channel --no-rel":                                          "unknown flag: --no-rel",
		"validate -name a1":                                                      "name=ame a1", // not a command of flume-ng
	} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "_", " ")
		}
		if got := parsedFlags(t, args, nil); got != want && (strings.Contains(want, "=") && !strings.Contains(want, "ignored") || !strings.Contains(got, want)) {
			t.Errorf("%s:\n got %s\nwant %s", line, got, want)
		}
	}
	if got := os.Getenv("FLUME_JAVA_OPTS"); got != "-javaagent:a.jar" {
		t.Errorf("the JVM gets %q, want the Java agent", got)
	}
}

func TestFlumeOptsFillsInTheCommandLine(t *testing.T) {
	dir := t.TempDir()
	files := []string{filepath.Join(dir, "none"), filepath.Join(dir, "flume.opts")}
	for text, want := range map[string]string{
		"name = a2\nu = http://h/f\npwd = p\nno-reload-conf = yes": "conf-password=p conf-uri=[http://h/f] name=a1 no-reload-conf=true",
		"colour = red":      `"colour" is ignored`,
		"i = soon":          `"i" is ignored`,
		"a = org.My":        `"a" is ignored`,
		"allow-exec = true": `"allow-exec" is ignored`,
	} {
		writeFile(t, files[1], text)
		if got := parsedFlags(t, []string{"agent", "-n", "a1"}, files); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	writeFile(t, files[1], "u = http://h/f\nz = h\ncolour = red\nname = a2")
	if got := parsedFlags(t, []string{"agent", "-f", "mine"}, files); !strings.HasPrefix(got, "conf-file=[mine] name=a2options:") {
		t.Errorf("the command line's configuration does not win: %s", got)
	}
}
