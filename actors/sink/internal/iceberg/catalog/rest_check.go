package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

// probeTable is never committed. Its name is fixed, since some catalogs remember a staged table until the next of its name.
const probeTable = "sluice_probe"

func (r *rest) Check(ctx context.Context) error {
	at, err := r.connect(ctx)
	if err != nil {
		return err
	}
	// The configuration may be open to all, and the sink may have privileges only on tables.
	err = r.client.call(ctx, at.namespace, nil, nil)
	if hasStatus(err, http.StatusForbidden) {
		err = r.client.call(ctx, at.table(probeTable), nil, nil)
	}
	if err != nil && !isMissing(err) {
		return fmt.Errorf("look up the namespace %s: %w", r.config.Namespace, err)
	}
	location, files := r.probePlace(ctx, at)
	if location == "" {
		return nil
	}
	probe := location + "/" + storage.TempName()
	err = files.Replace(ctx, probe, []byte("probe"))
	if errors.Is(err, fs.ErrNotExist) { // another node's check has just removed the directory
		err = files.Replace(ctx, probe, []byte("probe"))
	}
	if err == nil {
		_, err = files.ReadAll(ctx, probe)
		err = errors.Join(err, files.Delete(ctx, probe))
	}
	if err != nil {
		return fmt.Errorf("try the storage of the catalog's tables: %w", err)
	}
	if !strings.HasPrefix(location, "s3") {
		_ = files.Delete(ctx, location) // the directory, if it is empty
	}
	return nil
}

// probePlace asks where and with which keys a new table would be written. The location is empty if that is unknown.
func (r *rest) probePlace(ctx context.Context, at *routes) (location string, _ storage.Files) {
	schema := iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "probe", Type: iceberg.PrimitiveTypes.String})
	request := r.creation(probeTable, schema, iceberg.NewPartitionSpec(), nil)
	request["stage-create"] = true
	var answer tableAnswer
	var m Metadata
	err := r.client.call(ctx, at.namespace+"/tables", request, &answer)
	if err == nil {
		m, err = parseMetadata(answer.Metadata)
	}
	if err == nil {
		return m.Location, r.files(at, &access{grant: answer.grant})
	}
	r.config.Log.Debug("the catalog does not stage a table", "err", err)
	if r.location != "" && (r.config.OwnCredentials || !strings.HasPrefix(r.location, "s3")) {
		return r.location + "/" + probeTable, r.stores.Files(nil)
	}
	return "", nil
}
