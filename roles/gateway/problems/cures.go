package problems

import (
	"encoding/json"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
)

// promptCures say what to do about a workflow that was refused, by the type of
// the error.
func promptCures(u cluster.User) map[string]string {
	return map[string]string{
		"no_prompt": cure.ReloadNoPrompt.Say(), "invalid_prompt": cure.Unreadable.Say(), "missing_node_type": cure.InstallPack.Say(),
		"prompt_no_outputs": cure.AddOutput.Say(), "required_input_missing": cure.FillInput.Say(), "bad_linked_input": cure.ConnectAgain.Say(),
		"exception_during_validation": cure.ConnectAgain.Say(), "exception_during_inner_validation": cure.ConnectAgain.Say(),
		"return_type_mismatch": cure.RightKind.Say(), "dependency_cycle": cure.NoLoop.Say(), "value_not_in_list": cure.OtherChoice.Say(),
		"value_smaller_than_min": cure.ChangeValue.Say(), "value_bigger_than_max": cure.ChangeValue.Say(), "invalid_input_type": cure.ChangeValue.Say(),
		"custom_validation_failed": cure.ChooseFile.Say(), "queue_full": cure.QueueFull.Say(),
		prompts.TypeTooManyQueued: cure.MoreQueued.Say(u), prompts.TypeTooMuchGPU: cure.MoreGPUTime.Say(u), "disk_quota": cure.MoreDisk.Say(u, u),
		"no_space": cure.GatewayDisk.Say(), "unavailable": cure.ByItself.Say(), "prompt_id_used": cure.QueueAgain.Say(),
		"invalid_prompt_id": cure.OtherPromptID.Say(), "invalid_client_id": cure.Reload.Say(),
	}
}

// codeCures likewise, for errors of ours.
func codeCures(u cluster.User) map[cluster.Code]string {
	return map[cluster.Code]string{
		cluster.Forbidden: cure.OwnAddress.Say(u), cluster.TooLarge: cure.SmallerFile.Say(), cluster.Quota: cure.AsItSays.Say(), cluster.Unavailable: cure.ByItself.Say(),
		cluster.NoLeader: cure.FewVoters.Say(), cluster.NoSpace: cure.GatewayDisk.Say(), cluster.Internal: cure.Defect.Say(), cluster.Stale: cure.Reload.Say(),
	}
}

var errPackRoute = errors.New("unsupported node pack route")

// PackRoute describes a refused request to a node pack's web route, which the instructor can't fix.
func PackRoute(pack string) error {
	return errors.Join(cluster.Errorf(cluster.NotFound, "This feature of the node pack %s isn't available in the workshop.", pack), errPackRoute)
}

// cureOf is what the instructor can tell a person whose request was answered with
// a status >= 400; "" when the text says all.
func cureOf(u cluster.User, status int, err error) string {
	if errors.Is(err, errPackRoute) {
		return ""
	}
	var p *comfy.PromptError
	if errors.As(err, &p) {
		return promptCure(u, p)
	}
	if err != nil {
		if c := codeCures(u)[cluster.CodeOf(err)]; c != "" {
			return c
		}
	}
	switch status {
	case fasthttp.StatusNotFound:
		return cure.NotStored.Say()
	case fasthttp.StatusConflict:
		return cure.OtherName.Say()
	case fasthttp.StatusForbidden, fasthttp.StatusMethodNotAllowed:
		return cure.OffHere.Say()
	case fasthttp.StatusBadRequest:
		return cure.Unreadable.Say()
	}
	return ""
}

// promptCure takes the first error of a node that something is known about: the
// whole workflow's type only says that some node is wrong.
func promptCure(u cluster.User, p *comfy.PromptError) string {
	var info struct {
		NeedsNewer bool `json:"needs_newer_comfyui"`
	}
	if json.Unmarshal(p.Detail.ExtraInfo, &info) == nil && info.NeedsNewer {
		return cure.UpdateComfyUI.Say()
	}
	known := promptCures(u)
	for _, n := range p.Nodes {
		for _, e := range n.Errors {
			if c := known[e.Type]; c != "" {
				return c
			}
		}
	}
	return known[p.Detail.Type]
}
