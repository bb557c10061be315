package pictures

import (
	"net/http"
	"strings"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/shared"
)

// factsReply describes how a result was generated. It has no facts if they are private or were not recorded.
type factsReply struct {
	Private bool           `json:"private,omitempty"`
	Facts   workflow.Facts `json:"facts"`
}

// sharedWithStaff returns a user's takes that the instructor and assistants can comment on.
func (p *Pictures) sharedWithStaff(u cluster.User) map[files.Picked]sharing.Share {
	out := map[files.Picked]sharing.Share{}
	p.node.Core.Machine.Sharing(func(t *sharing.Table, _ *files.Table) {
		for _, share := range t.Shares(sharing.Staff("")) {
			if share.Owner == u {
				out[share.File] = share
			}
		}
	})
	return out
}

// facts serves a result's prompt, seed and settings. Staff see them only while they may view the
// owner's workspace, or if the take was shared with its workflow.
func (p *Pictures) facts(w http.ResponseWriter, r *http.Request) error {
	machine, query := p.node.Core.Machine, r.URL.Query()
	id := query.Get("id")
	machine.Sharing(func(t *sharing.Table, ft *files.Table) {
		share, visible := t.Share(shared.ParseID(query.Get("share")), sharing.Staff(""))
		if f, ok := ft.File(share.Owner, share.File.Place); visible && ok && f.Ref == share.File.Ref {
			id = idOf(share.Owner, f.Place)
		}
	})
	u, f, err := p.find(id)
	if err != nil {
		return err
	}
	allowed := p.sharedWithStaff(u)[files.Picked{Place: f.Place, Ref: f.Ref}].Workflow
	machine.Classroom(func(t *classroom.Table) { allowed = allowed || t.MayLook(u, cluster.Now().UnixMilli()) })
	var row takes.Take
	if f.Place.Area == files.Output {
		machine.Takes(func(t *takes.Table, _ *files.Table) { row, _ = t.Take(u, f.Place.Path()) })
	}
	reply := factsReply{Private: !allowed}
	if allowed && row.History != "" {
		entry, err := jobview.NewReader(p.node.Core.Mirror).Whole(r.Context(), row.History)
		if err != nil {
			return err
		}
		prompt, _ := saved.RemoveKeys(entry.Prompt.Prompt, nil, entry.Prompt.ExtraData)
		graph, err := workflow.ParseGraph(prompt)
		if err != nil {
			return err
		}
		outputs := entry.Prompt.Outputs
		saver, _, _ := strings.Cut(f.Item, "/")
		if _, ok := graph.Node(saver); ok {
			outputs = []string{saver}
		}
		reply.Facts = graph.Facts(outputs...)
	}
	site.Answer(w, http.StatusOK, reply)
	return nil
}
