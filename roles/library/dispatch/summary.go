package dispatch

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/status"
)

var summaries = map[status.ModelState]string{
	status.ModelComing:     "Downloading to %s…",
	status.ModelFailed:     "Couldn't be downloaded to %s.",
	status.ModelDamaged:    "The copy on %s can't be used.",
	status.ModelWaiting:    "Waiting to download to %s.",
	status.ModelRemoving:   "Being removed from %s.",
	status.ModelChecking:   "Checking the file on %s…",
	status.ModelUnverified: "Ready on %s, but couldn't be checked against the original.",
	status.ModelVerified:   "Ready on %s.",
	status.ModelMissing:    "Stored on %s (offline).",
}

// summarise adds the text and the problem that the dashboard shows. held is the model's entry in byModel.
func (w World) summarise(m *status.Model, row catalogue.Model, held []catalogue.Holding) {
	var machines []string
	for _, c := range m.Copies {
		if c.State == m.State {
			machines = append(machines, c.Name)
		}
	}
	recorded, _ := w.Holding(catalogue.SharedVolume).Copy(row.ID)
	u := w.usageOf(row)
	u.needed = slices.Contains([]status.ModelState{status.ModelMissing, status.ModelFailed}, m.State)
	switch problems := w.problems(row, held, u); {
	case len(problems) > 0:
		m.Summary, m.Problem = problems[0].Summary, &problems[0]
	case m.State == status.ModelMissing && m.OnVolume && row.Judge(recorded).NeedsDownload():
		m.Summary = "Will be replaced when a GPU machine next mounts the shared volume."
	case m.State == status.ModelMissing && m.OnVolume:
		m.Summary = "Stored on the shared volume."
	case m.State == status.ModelRemoving && m.Copies[0].Node == catalogue.SharedVolume:
		m.Summary = "Will be deleted when a GPU machine next mounts the shared volume."
	case len(machines) > 0 && summaries[m.State] != "":
		m.Summary = fmt.Sprintf(summaries[m.State], english.WordSeries(machines, "and"))
	case m.Wanted != 0:
		m.Summary = "Will download when a GPU machine is online and accepting jobs."
	default:
		m.Summary = "Not downloaded."
	}
}
