package takes

import (
	"context"
	"fmt"
	"path"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
)

// Repeat names the take that a job would only repeat.
type Repeat struct {
	Take  string `json:"take"`
	Label string `json:"label"`
}

// Refusal returns the error for such a job.
func (r Repeat) Refusal() error {
	return cluster.Errorf(cluster.Conflict, "These settings would only repeat %s. Use new seeds to get a different result.", r.Label)
}

// WithFingerprint returns a user's oldest take whose job had this fingerprint. id is "" if there is none.
func (d *Desk) WithFingerprint(u cluster.User, fingerprint string) (id string, row takes.Take) {
	var oldest files.File
	d.cfg.Tables.Takes(func(t *takes.Table, ft *files.Table) {
		oldest, row = submit.OldestTake(t, ft, d.cfg.Media, u, fingerprint)
	})
	switch {
	case row.Path == "":
		return "", row
	case oldest.Origin.Role == files.RoleFrame:
		return sequence.ID(&oldest), row
	}
	return idOf(&oldest), row
}

// Label names a take in a sentence, such as "Take 3 of Rain at night".
func (d *Desk) Label(ctx context.Context, u cluster.User, row *takes.Take) string {
	names := d.shots.Of(ctx, u)
	return labelOf(names.TitleOf(names.Of(row)), d.listedNumber(ctx, u, names, row), row)
}

// QuickLabel is Label for a known shot title, which may be "". It doesn't block.
func (d *Desk) QuickLabel(u cluster.User, shotTitle string, row *takes.Take) string {
	cachedOnly, cancel := context.WithCancel(context.Background())
	cancel()
	return labelOf(shotTitle, d.listedNumber(cachedOnly, u, nil, row), row)
}

// listedNumber returns the number that the list shows for a take. The stored one counts every frame of a sequence.
func (d *Desk) listedNumber(ctx context.Context, u cluster.User, names *shots.List, row *takes.Take) int64 {
	groups, _ := d.grouper.GroupQuickly(ctx, u, d.resultsOf(u, names, func(t *takes.Table, path string) takes.Take {
		stored, _ := t.Take(u, path)
		return stored
	}))
	for n, take := range d.linked(groups) {
		for i := range groups[n].Results {
			if groups[n].Results[i].Row.Path == row.Path {
				return take.Number
			}
		}
	}
	return 0
}

func labelOf(shotTitle string, number int64, row *takes.Take) string {
	switch {
	case number == 0:
		return path.Base(row.Path)
	case shotTitle == "":
		return fmt.Sprintf("Take %d", number)
	default:
		return fmt.Sprintf("Take %d of %s", number, shotTitle)
	}
}
