package failures

import (
	"context"
	"regexp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
)

// requestRefused matches ComfyUI's messages for a request that bought nothing. After a purchase, the same
// messages follow "Polling aborted".
var requestRefused = regexp.MustCompile(`^(Unauthorized|Payment Required|Rate Limit Exceeded): `)

// mayBeCharged reports whether a failed job may have cost money. Once a paid job has started, only a refusal
// of its first request is known to be free.
func (h *Handler) mayBeCharged(ctx context.Context, j *jobs.Job) bool {
	if !j.MayBeCharged() || j.Failure == nil || !requestRefused.MatchString(j.Failure.Message.Unquote().Say()) {
		return j.MayBeCharged()
	}
	entry, err := h.Jobs.Entry(ctx, j)
	if err != nil {
		return true
	}
	graph, err := workflow.ParseGraph(entry.Prompt.Prompt)
	return err != nil || !paidnodes.BuysOnce(graph, h.Submissions.Known.Info(), entry.Prompt.Outputs, h.comfyUIVersion(j.Worker))
}

// comfyUIVersion returns the version that a worker last reported, or "" if it has been removed.
func (h *Handler) comfyUIVersion(id cluster.WorkerID) (version string) {
	h.Tables.Models(func(t *models.Table) {
		for _, w := range t.Workers() {
			if w.ID == id {
				version = w.Version
			}
		}
	})
	return version
}
