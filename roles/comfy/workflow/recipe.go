package workflow

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Seed is the one that the first sampler begins with, "" if no node says one: a number may be
// larger than others can hold.
func (g *Graph) Seed() string {
	for _, name := range []string{"seed", "noise_seed"} {
		if v := g.number(name); v != "" {
			return v
		}
	}
	return ""
}

// Steps is how many the first sampler takes, 0 if no node says it.
func (g *Graph) Steps() int64 {
	n, _ := strconv.ParseInt(g.number("steps"), 10, 64) // what is no whole number is not known
	return max(0, n)
}

// MainModel is the model that makes the picture, "" if the graph loads none.
func (g *Graph) MainModel() string {
	for _, name := range []string{"ckpt_name", "unet_name", "model_name"} {
		for _, n := range g.Nodes {
			if v, ok := n.Text(name); ok && IsModel(v) {
				return SlashedName(v)
			}
		}
	}
	if all := g.Models(); len(all) > 0 {
		return all[0]
	}
	return ""
}

// number is the first whole number that an input of a name gets, also from a node that only
// holds it.
func (g *Graph) number(name string) string {
	for _, n := range g.Nodes {
		in, ok := n.Input(name)
		if ok && in.Link != nil {
			if n, ok = g.Node(in.Link.Node); ok {
				if in, ok = n.Input("value"); !ok {
					in, ok = n.Input(name)
				}
			}
		}
		if ok && whole(in.Raw) {
			return strings.TrimSpace(string(in.Raw))
		}
	}
	return ""
}

func whole(raw json.RawMessage) bool {
	_, err := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	return err == nil
}

// wordy are names of inputs in which people write what they want to see.
var wordy = []string{"text", "prompt", "lyrics", "tags"}

// maxTold bounds what Prompts returns.
const maxTold = 20

// Prompts are the texts that people wrote for the models, each once, in the order of the graph.
func (g *Graph) Prompts() (out []string) {
	seen := map[string]bool{}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			v, ok := rawjson.Text(in.Raw)
			if v = strings.TrimSpace(v); !ok || v == "" || seen[v] || len(out) == maxTold || !asks(n, in.Name) {
				continue
			}
			seen[v] = true
			out = append(out, v)
		}
	}
	return out
}

func asks(n *Node, input string) bool {
	if strings.HasPrefix(n.ClassType, "PrimitiveString") {
		return true
	}
	for _, w := range wordy {
		if input == w || strings.HasPrefix(input, w+"_") || strings.HasSuffix(input, "_"+w) {
			return true
		}
	}
	return input == "clip_l" || input == "clip_g" || input == "t5xxl"
}

// settings are the inputs by which two takes of a shot usually differ.
var settings = []string{
	"sampler_name", "scheduler", "steps", "cfg", "guidance", "denoise", "shift", "width", "height", "length", "batch_size", "fps", "frame_rate",
}

// Settings are the first values of what makes a picture what it is, beside its words and seed.
func (g *Graph) Settings() map[string]string {
	out := map[string]string{}
	for _, name := range settings {
		for _, n := range g.Nodes {
			if in, ok := n.Input(name); ok && in.Link == nil && len(in.Raw) <= 100 {
				out[name] = rawjson.Scalar(in.Raw)
				break
			}
		}
	}
	return out
}
