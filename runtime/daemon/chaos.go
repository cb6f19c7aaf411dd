package daemon

import "github.com/sluicehq/sluice/runtime/internal/faults/process"

// allowNodeFaults enables kill-node and pause-node, if the process is the daemon's own.
func (d *Daemon) allowNodeFaults() {
	if !d.o.Standalone || !d.o.Config.AllowChaos {
		return
	}
	var files []string
	for _, def := range d.defs {
		if def.Remote == nil {
			files = append(files, def.Paths...)
		}
	}
	self, err := process.New(d.o.Config.Dir, files)
	if err != nil {
		d.o.Log.Warn("kill-node and pause-node are not available", "err", err)
		return
	}
	d.node.Chaos().Local.OwnProcess(self)
}
