package submit

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/staging"
)

// checked is a workflow of which at least a part can run.
type checked struct {
	graph      *workflow.Graph
	info       *workflow.ObjectInfo   // nil: no worker is known
	doc        *inventory.Description // what info was made from
	outputs    []string
	nodeErrors comfy.NodeErrors // of the parts that cannot
}

// validate refuses a prompt that ComfyUI would reject or that uses other people's files, and a user with no room for results.
func (s *Service) validate(caller Caller, user cluster.User, req *comfy.PromptRequest) (checked, error) {
	doc := s.Known.Doc()
	info := doc.Info
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return checked{}, comfy.InvalidJSON(err)
	}
	if LacksLatents(s.Media, user, graph) {
		return checked{}, errNoLatents
	}
	if (caller == Rerun || caller == StaffRerun) && s.lacksLeadIn(user, graph) { // Film's other actions extract it again.
		return checked{}, errNoLeadIn
	}
	if info != nil { // a refusal shows what can be chosen
		if info, err = s.Known.Offered(user).Apply(info, graph.Classes()); err != nil {
			return checked{}, err
		}
	}
	owns := func(value string) bool { return s.Media.Owns(user, value) }
	if err := graph.Settle(info, string(user), owns); err != nil {
		return checked{}, comfy.InvalidJSON(err)
	}
	outputs, nodeErrors, refusal := validation.Check(graph, info, s.checks(user, req, info))
	if name := missingSource(graph, outputs, owns); refusal == nil && name != "" {
		return checked{}, cluster.Errorf(cluster.Invalid, "This workflow uses %.200s, which is no longer among your files. Record, capture or upload it again.", name)
	}
	if refusal == nil && waitsForChat(graph, outputs) {
		return checked{}, errChat
	}
	if refusal == nil && !doc.Workspaces { // a workspace holds nobody else's files, and other workers check again
		refusal = validation.Trespasses(req, graph, info, owns)
	}
	if refusal != nil {
		s.Versions.Explain(refusal, req)
		return checked{}, refusal
	}
	if err := s.Limits.CheckStorage(user); err != nil {
		return checked{}, roomError(err)
	}
	return checked{graph, info, doc, outputs, nodeErrors}, nil
}

var errChat = cluster.Errorf(cluster.Invalid, "Chat isn't available in the workshop, because its Chat Input node would keep a shared GPU waiting for your message. "+
	"Remove Chat Input, type your message into Generate Text, and show the answer with Preview as Text.")

// waitsForChat reports whether these outputs need the only built-in node that waits for a request from the browser.
func waitsForChat(graph *workflow.Graph, outputs []string) bool {
	if !slices.Contains(graph.Classes(), "ChatInput") {
		return false
	}
	used := graph.Usage(outputs...).Nodes
	return slices.ContainsFunc(graph.Nodes, func(n *workflow.Node) bool { return n.ClassType == "ChatInput" && used[n.ID] })
}

// checks are what a workflow is held against. While this gateway does not know
// what any worker has (none has ever joined, or the machine that knew is away),
// only its shape is checked: it waits for a worker that has its kinds of node,
// and that one's ComfyUI has the last word.
func (s *Service) checks(user cluster.User, req *comfy.PromptRequest, info *workflow.ObjectInfo) validation.Options {
	if info == nil {
		return validation.Options{Replaced: func(string) bool { return true }}
	}
	return validation.Options{
		PartialTargets: req.PartialExecutionTargets,
		FileExists:     func(name string) bool { _, ok := s.Media.UserFile(user, name); return ok },
		FolderExists:   func(name string) bool { return len(s.Media.Folder(user, name)) > 0 },
		Missing:        s.missingFrom(user, s.Known.Doc().FileLists),
		Replaced:       s.Known.Replaced,
		Forms:          s.Known.Doc().Forms,
	}
}

// missingFrom returns validation.Options.Missing for a user. Packs often accept more than they list,
// so a URL or any spelling of one of the user's files is left for the pack to judge.
func (s *Service) missingFrom(user cluster.User, lists inventory.FileLists) func(*workflow.Class, string, string) (bool, bool) {
	return func(class *workflow.Class, input, value string) (missing, checked bool) {
		var areas []string
		for _, source := range lists.Of(class.Name, input) {
			if source.ModelFolder == "" {
				areas = append(areas, source.Area)
			}
		}
		if len(areas) == 0 {
			return false, false
		}
		if value == "" || strings.Contains(value, "://") || capabilities.Offers(class, input, value) {
			return false, true
		}
		return !slices.ContainsFunc(staging.Paths(value, areas...), func(at string) bool {
			area, name, _ := strings.Cut(at, "/")
			_, exists := s.Media.UserFile(user, name+" ["+area+"]")
			return exists
		}), true
	}
}
