package adminserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/digests"
)

const backupPath = "/api/v1/backup"

// backupStall is how long a client may take to read one record of a backup, 1 MiB or so.
// A stalled backup would keep deleted segments on disk.
const backupStall = time.Minute

// backup streams a backup. It is served only on the Unix socket, which only the node's
// user can open: any local user can reach the TCP port.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	switch {
	case !isLocal(r):
		refuse(w, http.StatusForbidden, errors.New("backups are served only on the node's Unix socket: run sluice backup DIR FILE on its machine, as its user"))
		return
	case s.o.Backup == nil:
		refuse(w, http.StatusNotFound, fmt.Errorf("backups: %w", admin.ErrNotFound))
		return
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // the server's read timeout would cancel the request
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Connection", "close")
	// A stalled client must not hold up a node that stops.
	defer context.AfterFunc(s.closing, func() { _ = control.SetWriteDeadline(time.Now()) })()
	began := time.Now()
	if err := s.o.Backup(r.Context(), stallWriter{s.closing, w, control}); err != nil {
		s.o.Log.Warn("backup failed", "err", err)
		return
	}
	s.o.Log.Info("backup sent", "took", time.Since(began).Round(time.Millisecond))
}

// stallWriter gives each write backupStall to complete, and refuses it once closing is done.
type stallWriter struct {
	closing context.Context
	w       io.Writer
	control *http.ResponseController
}

func (s stallWriter) Write(b []byte) (int, error) {
	if err := s.control.SetWriteDeadline(time.Now().Add(backupStall)); err != nil {
		return 0, err
	}
	if s.closing.Err() != nil { // checked after the deadline is set, which may have undone the server's
		return 0, admin.ErrDraining
	}
	return s.w.Write(b)
}

const (
	inventoryPath = "/api/v1/cluster/inventory"
	// inventoryTimeout is below that of a Client, which then learns what did not answer.
	inventoryTimeout = 50 * time.Second
)

func (s *Server) clusterInventory(w http.ResponseWriter, r *http.Request) {
	if s.o.Metadata == nil || s.o.Kafka == nil {
		conclude(w, nil, fmt.Errorf("%w: this node serves no topics", admin.ErrNotFound))
		return
	}
	inventory, err := s.readInventory(r.Context())
	if err != nil {
		refuse(w, http.StatusServiceUnavailable, fmt.Errorf("read the inventory: %w", err))
		return
	}
	conclude(w, inventory, nil)
}

func (s *Server) readInventory(ctx context.Context) (admin.Inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, inventoryTimeout)
	defer cancel()
	image, err := s.o.Metadata(ctx)
	if err != nil {
		return admin.Inventory{}, err
	}
	// With the caller's ACLs, the lists could be incomplete without an error.
	client, err := s.o.Kafka.ForNode()
	if err != nil {
		return admin.Inventory{}, err
	}
	defer client.Close()
	return digests.Read(ctx, image, client)
}
