package rehearsal

import (
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Time limits of a run that waits for models, in milliseconds. A download that makes progress has none.
const (
	failureGrace = 10_000      // a machine whose download failed may still be given another source
	stallLimit   = 10 * 60_000 // without a single byte of any download
)

// downloadWatch follows the downloads that one run is waiting for.
type downloadWatch struct {
	active      int64            // when one of them was last seen unfinished
	progressed  int64            // when any download last advanced
	failedSince int64            // 0 unless one of them is failing
	received    map[string]int64 // the most bytes seen, by model and machine
}

// observe takes the state of all models, and returns why the run must fail, or "" while it may keep waiting.
// needed are the job's models, and node is the machine that runs it.
func (w *downloadWatch) observe(all []status.Model, needed []string, node cluster.NodeID) string {
	now := world.Now()
	w.noteProgress(all)
	var pending, failure string
	limit := int64(patience)
	for _, m := range all {
		i := slices.IndexFunc(m.Copies, func(c status.ModelCopy) bool { return c.Node == node })
		if i < 0 || !slices.ContainsFunc(needed, m.Matches) {
			continue
		}
		switch c := m.Copies[i]; {
		case c.State == status.ModelComing || c.State == status.ModelWaiting || c.State == status.ModelChecking && m.Wanted != 0:
			pending = m.Name
		case c.State == status.ModelDamaged && m.NeedsConsent:
			failure, limit = fmt.Sprintf("%s can't be used: %s. Choose Replace file in its row on the Templates page.", m.Name, c.Words), failureGrace
		case c.State != status.ModelFailed:
		case m.NeedsLink:
			failure, limit = noLink(m.Key), failureGrace
		case failure == "" || limit == patience:
			if failure = fmt.Sprintf("%s could not be downloaded: %s. %s", m.Name, c.Words, m.Cure); !c.Retrying {
				limit = failureGrace
			}
		}
	}
	if failure == "" {
		w.failedSince = 0
	} else if w.failedSince == 0 {
		w.failedSince = now
	}
	if pending == "" && failure == "" {
		return ""
	}
	w.active = now
	switch {
	case failure != "" && now-w.failedSince >= limit:
		return failure
	case pending != "" && now-w.progressed > stallLimit:
		return fmt.Sprintf("the download of %s has made no progress for %d minutes", pending, stallLimit/60_000)
	}
	return ""
}

// noteProgress counts every download of the workshop's models, because the run's own may be queued behind them.
func (w *downloadWatch) noteProgress(all []status.Model) {
	if w.received == nil {
		w.received, w.progressed = map[string]int64{}, world.Now()
	}
	for _, m := range all {
		for _, c := range m.Copies {
			key := m.Key + " " + string(c.Node)
			// A copy that is being hashed becomes a source for the other machines when that is done.
			if m.Owner == "" && (c.Have > w.received[key] || c.State == status.ModelChecking && m.Wanted != 0) {
				w.received[key], w.progressed = max(c.Have, w.received[key]), world.Now()
			}
		}
	}
}

func noLink(model string) string {
	return fmt.Sprintf("%s has no download link. %s", model, cure.GiveLink.Say(model))
}
