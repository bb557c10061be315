package attention

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// described names workers whose description is not used, and packs that wait for a
// person: new ones, and those of which a machine has another form than pages get.
func described(d reports.Described, workers []status.Worker) (out []status.Problem) {
	for _, u := range d.Unfit {
		node, _, _ := strings.Cut(string(u.Worker), "/")
		detail := fmt.Sprintf("the list of nodes and models reported by GPU %s cannot be used: %s", u.Worker, u.Why)
		out = append(out, condition.NodeListInvalid.New(condition.Args{Node: node, Worker: u.Worker, Label: gpu(workers, u.Worker), Detail: detail}))
	}
	var waiting []string
	for _, p := range d.Packs {
		if p.Since == 0 {
			waiting = append(waiting, p.Name)
		}
		for _, form := range p.Forms {
			if p.Given && !form.Given {
				detail := fmt.Sprintf("the scripts in node pack %q on GPU %s differ from those you approved; participants still get the approved version", p.Name, form.Workers[0])
				out = append(out, condition.ScriptsChanged.New(condition.Args{Name: p.Name, Label: gpu(workers, form.Workers[0]), Detail: detail}))
				break
			}
		}
	}
	if n := len(waiting); n > 0 {
		detail := fmt.Sprintf("node pack scripts from %s need your approval to run in participants' browsers. Until you approve them, the nodes work but their custom controls are missing", quotedNames(waiting))
		out = append(out, condition.ScriptsUnreviewed.New(condition.Args{Name: waiting[0], Value: english.Plural(n, "node pack", ""), Detail: detail}))
	}
	return out
}

// mostNamed bounds the names in a sentence.
const mostNamed = 4

// quotedNames lists some names, in quotes: machines or files chose them.
func quotedNames(names []string) string {
	var out []string
	for _, name := range names[:min(len(names), mostNamed)] {
		out = append(out, fmt.Sprintf("%q", name))
	}
	if more := len(names) - mostNamed; more > 0 {
		out = append(out, fmt.Sprintf("%d more", more))
	}
	return strings.Join(out, ", ")
}
