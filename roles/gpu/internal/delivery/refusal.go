package delivery

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Refusal says which files were not delivered and why, or returns nil if all of them were.
func (d *Deliverer) Refusal() *jobs.Failure {
	var saved, refused []*File
	refused = append(refused, d.skipped...)
	tooMany := len(d.skipped) > 0
	for _, s := range d.series {
		tooMany = tooMany || s.verdict == files.TooManyFiles
		for _, f := range s.members {
			if f.final == (files.Place{}) {
				refused = append(refused, f)
			} else if s.Area != files.Temp {
				saved = append(saved, f)
			}
		}
	}
	if len(refused) == 0 {
		return nil
	}
	failure := &jobs.Failure{Type: "storage_quota", NodeID: refused[0].node}
	failure.Message = jobs.Because(jobs.WhyOverQuota, summary(refused), summary(saved))
	if tooMany {
		failure.Type = "too_many_files"
		failure.Message = jobs.Because(jobs.WhyTooManyFiles, humanize.Comma(files.MaxJobFiles), summary(refused), summary(saved))
	}
	if n, ok := d.cfg.Graph.Node(failure.NodeID); ok {
		failure.NodeType = n.ClassType
	}
	return failure
}

// summary describes files briefly enough for two summaries to fit in a job's row.
func summary(all []*File) string {
	if len(all) == 0 {
		return "nothing"
	}
	var size int64
	for _, f := range all {
		size += f.Size
	}
	name := all[0].Place.Name
	if all[0].final.Name != "" {
		name = all[0].final.Name
	}
	text := `"` + cluster.Plain(name, 60) + `"`
	if len(all) > 1 {
		text += fmt.Sprintf(" and %s more", humanize.Comma(int64(len(all)-1)))
	}
	return fmt.Sprintf("%s (%s)", text, humanize.Bytes(uint64(size)))
}
