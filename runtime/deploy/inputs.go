package deploy

import (
	"os"
	"strings"

	"github.com/sluicehq/sluice/topologies/flume"
)

// Inputs returns d as the readers in topologies/flume and topologies/load take it, with
// the environment of this process. Config filters run commands only with allowExec.
func (d Definition) Inputs(allowExec bool) ([]flume.File, flume.Options) {
	var files []flume.File
	for _, f := range d.Files {
		files = append(files, flume.File{Name: f.Name, Data: []byte(f.Text)})
	}
	env := map[string]string{}
	for _, kv := range os.Environ() {
		k, v, _ := strings.Cut(kv, "=")
		env[k] = v
	}
	o := flume.Options{Agent: d.Agent, Env: env, Sys: d.Properties, Lenient: d.Lenient, Compat: d.Compat}
	if allowExec {
		o.Command = flume.Command
	}
	return files, o
}
