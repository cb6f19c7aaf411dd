package s3

import (
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/s3"
)

// OpenWith is Open with other settings, and with a backlog of so many files unless that is 0.
func OpenWith(at file.Location, config s3.Config, backlogFiles int) (file.Backend, error) {
	limit := defaultBacklog
	if backlogFiles > 0 {
		limit.files = backlogFiles
	}
	return open(at, config, limit)
}
