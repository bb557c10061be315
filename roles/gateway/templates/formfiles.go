package templates

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

var (
	startName  = regexp.MustCompile(`\b(start|first) ?(image|frame)`)
	endName    = regexp.MustCompile(`\b(end|last) ?(image|frame)`)
	otherImage = regexp.MustCompile(`\b(ref|reference|mask|pose|control|face|style)`)
	imageInput = regexp.MustCompile(`image|pixels|^input$|^on (true|false)$`)
	// startClass matches the nodes whose image is the first frame, unless they are given another position.
	startClass = regexp.MustCompile(`(?i)Img(To|2)Vid`)
)

// imageUse describes how a graph uses an image.
type imageUse struct {
	first, last, guide bool // a guide is placed at any other frame
	reference          bool
	frame              string // of a guide, if it is known
}

// assignFiles gives the files their roles. frames is the video's length, or 0.
//
// The graph decides which image is the first or last frame. Names only count where the graph is silent or ambiguous.
func (g *formGraph) assignFiles(frames int64) {
	uses, constant := map[*Field]imageUse{}, g.Constants()
	var files, firsts, onlyFirsts int
	for i := range g.fields {
		switch f := &g.fields[i]; f.Kind {
		case KindImage:
			use := g.useOf(f.Targets[0].Node, frames, constant)
			uses[f] = use
			files++
			if use.first {
				firsts++
			}
			if use.first && !use.last {
				onlyFirsts++
			}
		case KindVideo:
			f.Role = RoleFootage
			files++
		case KindAudio:
			f.Role = RoleAudio
		}
	}
	for f, use := range uses {
		named := roleOfName(f.control.Label, f.control.Title)
		if !use.first {
			named = cmp.Or(named, roleOfName(f.control.Sockets...))
		}
		switch {
		case use.first && (firsts == 1 || onlyFirsts == 1 && !use.last || onlyFirsts != 1 && named == RoleStartImage):
			f.Role = RoleStartImage
		case use.last && (!use.first || named == RoleEndImage):
			f.Role = RoleEndImage
		case use.first || use.guide || named == RoleStartImage && firsts > 0:
			f.Role = RoleImage
		case named == "" && !use.reference && files == 1 && g.saves(MakesVideo):
			f.Role = RoleStartImage
		default:
			f.Role = cmp.Or(named, RoleImage)
		}
		if f.Role == RoleImage && use.frame != "" {
			f.Label = "Image at frame " + use.frame
		}
	}
}

// roleOfName returns the role that the first telling name gives an image, or "".
func roleOfName(names ...string) FieldRole {
	for _, name := range names {
		switch name = words(name); {
		case startName.MatchString(name):
			return RoleStartImage
		case endName.MatchString(name):
			return RoleEndImage
		case otherImage.MatchString(name):
			return RoleImage
		}
	}
	return ""
}

// useOf follows a node's image through the nodes that resize or prepare it.
func (g *formGraph) useOf(node string, frames int64, constant func(*workflow.Input) (string, bool)) (use imageUse) {
	seen := map[string]bool{}
	for queue := []string{node}; len(queue) > 0; queue = queue[1:] {
		for _, t := range g.consumers[queue[0]] {
			n, _ := g.Node(t.Node)
			switch role, position := roleOfName(t.Input), framePosition(n, t); {
			case role != "":
				use.first, use.last = use.first || role == RoleStartImage, use.last || role == RoleEndImage
				use.reference = use.reference || role == RoleImage
			case !imageInput.MatchString(words(t.Input)):
			case position != nil:
				text, _ := constant(position)
				use.place(text, frames)
			case startClass.MatchString(n.ClassType):
				use.first = true
			case !seen[t.Node]:
				seen[t.Node], queue = true, append(queue, t.Node)
			}
		}
	}
	return use
}

// framePosition returns the input that places an image input in the video, as frame_idx_2 does for image_2, or nil.
func framePosition(n *workflow.Node, image saved.Target) *workflow.Input {
	at := strings.LastIndex(image.Input, "image")
	if at < 0 {
		return nil
	}
	for i, in := range n.Inputs {
		name := strings.TrimSuffix(strings.TrimPrefix(in.Name, image.Input[:at]), image.Input[at+len("image"):])
		if name == "frame_idx" || name == "frame_index" || name == "index" && startClass.MatchString(n.ClassType) {
			return &n.Inputs[i]
		}
	}
	return nil
}

// place records a use at a frame. Negative positions count from the end, and LTX puts eight frames in one latent.
func (u *imageUse) place(position string, frames int64) {
	switch frame, err := strconv.ParseInt(position, 10, 64); {
	case err != nil:
		u.guide = true
	case frame == 0:
		u.first = true
	case frame < 0 && frame >= -8, frames > 1 && frame >= frames-1:
		u.last = true
	default:
		u.guide, u.frame = true, position
	}
}
