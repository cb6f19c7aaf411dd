package edge

import (
	"encoding/json"
	"net/http"

	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// maxPrecheckBytes is above the largest release with its labels.
const maxPrecheckBytes = 1 << 20

// ServePrecheck answers a request to fleet.PrecheckPath on the host of that name. It starts nothing.
func ServePrecheck(w http.ResponseWriter, r *http.Request, host string, deployments *deploy.Deployments) {
	var q fleet.Precheck
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxPrecheckBytes)).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	refusal := ""
	if _, _, err := deployments.Plan(revision{q.Assignment, q.Labels}.definition(host)); err != nil {
		refusal = explain(err)
	}
	_ = json.NewEncoder(w).Encode(refusal) // the node notices
}
