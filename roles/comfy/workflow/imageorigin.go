package workflow

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// ImageOrigin is where a save node's images come from. The zero value means that it is not known.
type ImageOrigin int

const (
	fromUnknown ImageOrigin = iota // the graph does not say, or cannot be read
	fromStills                     // sampled from a still-image latent: alternatives
	fromVideo                      // a video model or loaded footage: frames
)

// maxAlternatives is the largest batch of unknown origin that counts as separate takes.
const maxAlternatives = 8

// IsSequence decides whether count numbered images from one node are frames.
func (from ImageOrigin) IsSequence(ext string, count int) bool {
	switch {
	case count < 2 || from == fromStills:
		return false
	case from == fromVideo:
		return true
	}
	return count > maxAlternatives || strings.EqualFold(ext, ".exr") || strings.EqualFold(ext, ".dpx")
}

// ImageOrigin follows the links upstream from a save node. Video anywhere on the way wins, because
// the first frame of a video is often sampled as a still in the same graph.
func (g *Graph) ImageOrigin(saveNode string) ImageOrigin {
	found := fromUnknown
	seen := map[string]bool{saveNode: true}
	for queue := []string{saveNode}; len(queue) > 0; queue = queue[1:] {
		n, ok := g.Node(queue[0])
		if !ok {
			continue
		}
		frames, counted := frameCount(g, n)
		batched := hasInput(n, "batch_size") || hasInput(n, "amount")
		switch {
		case counted && frames == "1":
			// A video model that renders stills, or one frame picked from a video.
			if batched {
				found = fromStills
			}
			continue
		case counted && (batched || hasInput(n, "width")), isVideoClass(n.ClassType):
			return fromVideo
		case batched && strings.Contains(n.ClassType, "Latent"):
			found = fromStills
		}
		for _, in := range n.Inputs {
			if in.Link != nil && !seen[in.Link.Node] {
				seen[in.Link.Node] = true
				queue = append(queue, in.Link.Node)
			}
		}
	}
	return found
}

// frameCount returns the value of the node's frame count input, which is "" if it is computed.
func frameCount(g *Graph, n *Node) (value string, ok bool) {
	for _, name := range []string{"length", "num_frames", "video_frames", "frame_count", "frame_load_cap"} {
		in, ok := n.Input(name)
		if !ok {
			continue
		}
		if in.Link == nil {
			return rawjson.Scalar(in.Raw), true
		}
		if source, ok := g.Node(in.Link.Node); ok {
			if primitive, ok := source.Input("value"); ok && primitive.Link == nil {
				return rawjson.Scalar(primitive.Raw), true
			}
		}
		return "", true
	}
	return "", false
}

func hasInput(n *Node, name string) bool {
	_, ok := n.Input(name)
	return ok
}

// isVideoClass recognises nodes that load, animate or interpolate frames. A loader of weights
// says nothing: video models also render stills.
func isVideoClass(class string) bool {
	contains := func(word string) bool { return strings.Contains(class, word) }
	if slices.ContainsFunc([]string{"AnimateDiff", "FrameInterpolate", " VFI"}, contains) {
		return true
	}
	return contains("Video") && !contains("Loader")
}
