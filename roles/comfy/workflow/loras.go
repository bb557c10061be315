package workflow

import (
	"slices"
	"strings"
)

// switchNames are what nodes call the boolean that turns one entry of a list on.
var switchNames = []string{"on", "enabled", "active"}

// LoadedModels returns the Models that some of g's nodes really load, without the LoRAs that are switched off.
// A job still needs those files, because ComfyUI validates their names.
func (g *Graph) LoadedModels(nodes []*Node) []string { return newTracer(g).loadedModels(nodes) }

func (t *tracer) loadedModels(nodes []*Node) []string {
	var loaded Node
	for _, n := range nodes {
		for _, in := range n.Inputs {
			if leafName(in.Name) != "lora_name" || !t.isSwitchedOff(n, strings.TrimSuffix(in.Name, "lora_name")) {
				loaded.Inputs = append(loaded.Inputs, in)
			}
		}
	}
	return (&Graph{Nodes: []*Node{&loaded}}).Models()
}

// isSwitchedOff reports whether a LoRA is known to be disabled or to have no strength. row is the prefix of its
// inputs, such as "loras.1.", or "" if the node has only one LoRA.
func (t *tracer) isSwitchedOff(n *Node, row string) bool {
	if slices.ContainsFunc(switchNames, func(name string) bool { return t.constantAt(n, row+name) == constant{kindBool, "false"} }) {
		return true
	}
	off := false
	for _, name := range []string{"strength", "strength_model", "strength_clip"} {
		if in := t.input(n, row+name); in != nil {
			strength, known := t.constant(in).number()
			if off = known && strength == 0; !off {
				return false
			}
		}
	}
	return off
}
