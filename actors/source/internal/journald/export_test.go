package journald

import "github.com/sluicehq/sluice/actors/source/api"

// AsLocal has src treat its directory as the journal of a machine whose current boot is that.
func AsLocal(src api.Source, boot string) {
	j := &src.(*source).journal
	j.boot, j.byBoot = parseID([]byte(boot))
}
