package problems

import (
	"encoding/json"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
)

// promptCures say what to do about a workflow that was refused, by the type of
// the error.
func promptCures() map[string]cure.Cure {
	return map[string]cure.Cure{
		"no_prompt": cure.ReloadNoPrompt, "invalid_prompt": cure.Unreadable, "missing_node_type": cure.InstallPack,
		"prompt_no_outputs": cure.AddOutput, "required_input_missing": cure.FillInput, "bad_linked_input": cure.ConnectAgain,
		"exception_during_validation": cure.ConnectAgain, "exception_during_inner_validation": cure.ConnectAgain,
		"return_type_mismatch": cure.RightKind, "dependency_cycle": cure.NoLoop, "value_not_in_list": cure.OtherChoice,
		"value_smaller_than_min": cure.ChangeValue, "value_bigger_than_max": cure.ChangeValue, "invalid_input_type": cure.ChangeValue,
		"custom_validation_failed": cure.ChooseFile, "queue_full": cure.QueueFull,
		prompts.TypeTooManyQueued: cure.MoreQueued, prompts.TypeTooMuchGPU: cure.MoreGPUTime, "disk_quota": cure.MoreDisk,
		"no_space": cure.GatewayDisk, "unavailable": cure.ByItself, "prompt_id_used": cure.QueueAgain,
		"invalid_prompt_id": cure.OtherPromptID, "invalid_client_id": cure.Reload,
	}
}

// codeCures likewise, for errors of ours.
func codeCures() map[cluster.Code]cure.Cure {
	return map[cluster.Code]cure.Cure{
		cluster.Forbidden: cure.OwnAddress, cluster.TooLarge: cure.SmallerFile, cluster.Quota: cure.AsItSays, cluster.Unavailable: cure.ByItself,
		cluster.NoLeader: cure.FewVoters, cluster.NoSpace: cure.GatewayDisk, cluster.Internal: cure.Defect, cluster.Stale: cure.Reload,
	}
}

var errPackRoute = errors.New("unsupported node pack route")

// PackRoute describes a refused request to a node pack's web route, which the instructor can't fix.
func PackRoute(pack string) error {
	return errors.Join(cluster.Errorf(cluster.NotFound, "This feature of the node pack %s isn't available in the workshop.", pack), errPackRoute)
}

// cureOf is what the instructor can tell a person whose request was answered with
// a status >= 400; "" when the text says all.
func cureOf(status int, err error) cure.Cure {
	if errors.Is(err, errPackRoute) {
		return ""
	}
	if errors.Is(err, media.ErrInterrupted) {
		return cure.UseUploadsPage
	}
	var p *comfy.PromptError
	if errors.As(err, &p) {
		return promptCure(p)
	}
	if err != nil {
		if c := codeCures()[cluster.CodeOf(err)]; c != "" {
			return c
		}
	}
	switch status {
	case fasthttp.StatusNotFound:
		return cure.NotStored
	case fasthttp.StatusConflict:
		return cure.OtherName
	case fasthttp.StatusForbidden, fasthttp.StatusMethodNotAllowed:
		return cure.OffHere
	case fasthttp.StatusBadRequest:
		return cure.Unreadable
	}
	return ""
}

// promptCure takes the first error of a node that something is known about: the
// whole workflow's type only says that some node is wrong.
func promptCure(p *comfy.PromptError) cure.Cure {
	var info struct {
		NeedsNewer bool `json:"needs_newer_comfyui"`
	}
	if json.Unmarshal(p.Detail.ExtraInfo, &info) == nil && info.NeedsNewer {
		return cure.UpdateComfyUI
	}
	known := promptCures()
	for _, n := range p.Nodes {
		for _, e := range n.Errors {
			if c := known[e.Type]; c != "" {
				return c
			}
		}
	}
	return known[p.Detail.Type]
}
