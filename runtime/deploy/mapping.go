package deploy

import "github.com/sluicehq/sluice/topologies"

// classReplaced is the code of the note that a mapping file replaces a class.
const classReplaced = "SL0520"

// logReplaced logs those notes, unlike others: what runs is not what the configuration says.
func (d *Deployments) logReplaced(name string, faults []topologies.Fault) {
	for _, f := range faults {
		if f.Code == classReplaced && len(f.Related) > 0 {
			d.log.Info(f.Message, "topology", name, "agent", f.Agent, "mapping", f.Related[0].Pos.String())
		}
	}
}
