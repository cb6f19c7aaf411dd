package adminserver

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/tier"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

const tierPath = "/api/v1/tier"

func tierRoutes(service *tier.Service) []route {
	return []route{
		{"GET " + tierPath, httpauth.Reader, monitoring, func(w http.ResponseWriter, _ *http.Request) {
			if service == nil {
				conclude(w, nil, fmt.Errorf("%w: this node was started without --tier", admin.ErrNotFound))
				return
			}
			conclude(w, service.Status(), nil)
		}},
		{"POST " + tierPath + "/restore", httpauth.Admin, toRestore, func(w http.ResponseWriter, r *http.Request) {
			var q admin.TierRestore
			if read(w, r, &q) {
				restored, err := service.Restore(r.Context(), q)
				tierapi.NoteLogin(&restored, callerOf(w).Principal.Name())
				concludeTier(w, restored, err)
			}
		}},
		{"POST " + tierPath + "/take-over", httpauth.Admin, toAlterCluster, withBody(service.TakeOver, concludeTier)},
	}
}

func concludeTier(w http.ResponseWriter, v any, err error) {
	if errors.Is(err, tierapi.ErrRefused) || errors.Is(err, encryption.ErrKey) {
		err = admin.NewError(err.Error(), admin.ErrBadConfig)
	}
	conclude(w, v, err)
}

var (
	tierRequests   = desc("sluice_tier_requests_total", "Requests to the tier.", "node")
	tierErrors     = desc("sluice_tier_errors_total", "Requests to the tier that have failed.", "node")
	tierUploaded   = desc("sluice_tier_uploaded_bytes_total", "Bytes written to the tier.", "node")
	tierDownloaded = desc("sluice_tier_downloaded_bytes_total", "Bytes read from the tier.", "node")
	tierMerged     = desc("sluice_tier_merged_objects_total", "Tiered objects that were merged into larger ones.", "node")
	tierCached     = desc("sluice_tier_cache_bytes", "Memory in the tier's read cache.", "node")
	tierLag        = desc("sluice_tier_upload_lag_seconds", "Age of the oldest record that waits for its upload, in the partitions that this node leads.", "node")
	tierFailing    = desc("sluice_tier_failing", "Partitions, and steps for the whole cluster, whose last change in the tier has failed.", "node")
	tierUnreadable = desc("sluice_tier_unreadable", "1 if tiered objects are missing, or a read has failed within the last minute.", "node")
	tierPointAge   = desc("sluice_tier_restore_point_age_seconds", "Age of the last restore point in the tier, which leaves out offline partitions.", "node")
	topicTiered    = desc("sluice_topic_tiered_bytes", "Bytes in the tier, before its compression, of the topic's partitions that this node leads.", "node", "topic")
	topicUploadLag = desc("sluice_topic_upload_lag_bytes", "Bytes not yet in the tier of the topic's partitions that this node leads.", "node", "topic")
)

func (m meter) tier(node string, s *admin.TierStatus) {
	if s == nil {
		return
	}
	m.counter(tierRequests, s.Requests, node)
	m.counter(tierErrors, s.Errors, node)
	m.counter(tierUploaded, s.UploadedBytes, node)
	m.counter(tierDownloaded, s.DownloadedBytes, node)
	m.counter(tierMerged, s.MergedObjects, node)
	m.gauge(tierCached, float64(s.CachedBytes), node)
	m.gauge(tierLag, s.LagSeconds, node)
	m.gauge(tierFailing, float64(s.Failing), node)
	m.gauge(tierUnreadable, truth(s.Unreadable), node)
	if s.RestorePointAgeSeconds > 0 {
		m.gauge(tierPointAge, s.RestorePointAgeSeconds, node)
	}
}
