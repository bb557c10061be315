package workflow

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"path"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Settle writes the names of files into the graph as they are meant: a constant
// in place of the link that leads to it, since what must be the user's own, or is given a folder
// of the job's, has to stand there; "[output]" behind what is chosen from outputs; the plain path of a file for
// another spelling of it; and without the folder that earlier releases put before a dataset.
// owns reports whether a name is that of a file of the user's.
func (g *Graph) Settle(info *ObjectInfo, user string, owns func(string) bool) error {
	for _, n := range g.Nodes {
		class, _ := info.Class(n.ClassType)
		for _, in := range n.Inputs {
			takes, value := class.Takes(n.ClassType, in.Name), in.Raw
			if !takes.Literal() && takes != Writes {
				continue
			}
			if in.Link != nil {
				var ok bool
				if value, ok = g.constant(in.Link); !ok {
					continue
				}
			}
			if name, ok := rawjson.Text(value); ok && name != "" {
				if _, folder := private.Annotated(name); takes == File && folder == "" && (n.ClassType == "LoadImageOutput" || chosenFrom(class, in.Name) == "output") {
					name += " [output]"
				}
				if takes == File && !owns(name) {
					name = found(class, in.Name, name, owns)
				}
				if takes == Dataset {
					name = strings.TrimPrefix(name, formerRoom(user))
				}
				value = rawjson.Quote(name)
			}
			if string(value) == string(in.Raw) {
				continue
			}
			if err := g.SetInput(n.ID, in.Name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// found is how the user's own file is called that a name means. What was painted into a node a page
// keeps in a file that does not last; without it the canvas is empty, there as here.
func found(class *Class, input, name string, owns func(string) bool) string {
	base, folder := private.Annotated(name)
	plain := path.Clean(strings.ReplaceAll(base, `\`, "/"))
	if folder != "" {
		plain += " [" + folder + "]"
	}
	in, _ := class.Input(input)
	switch {
	case owns(plain):
		return plain
	case folder == "temp" && in.Type == "STRING" && class.Core() && !private.Named(name):
		return ""
	}
	return name
}

func chosenFrom(class *Class, input string) string {
	in, _ := class.Input(input)
	return in.Folder
}

// formerRoom is where earlier releases kept what a user had saved: workflows of
// then name it.
func formerRoom(user string) string {
	sum := sha256.Sum256([]byte(user))
	return "gw/" + hex.EncodeToString(sum[:8]) + "/"
}

// constant is the text that comes over a link, if nothing can change it.
func (g *Graph) constant(l *Link) (json.RawMessage, bool) {
	for range g.Nodes { // a circle ends, too
		n, ok := g.Node(l.Node)
		if !ok || l.Slot != 0 {
			return nil, false
		}
		var in Input
		switch {
		case strings.HasPrefix(n.ClassType, "Primitive"):
			in, ok = n.Input("value")
		case n.ClassType == "CustomCombo":
			in, ok = n.Input("choice")
		default:
			ok = strings.Contains(n.ClassType, "Reroute") && len(n.Inputs) == 1
			if ok {
				in = n.Inputs[0]
			}
		}
		if !ok {
			return nil, false
		}
		if in.Link == nil {
			_, isText := rawjson.Text(in.Raw)
			return in.Raw, isText
		}
		l = in.Link
	}
	return nil, false
}

// HidesPrivate looks at what a node has beside its values: keys, a title.
func (g *Graph) HidesPrivate(n *Node) bool {
	at := n.start
	for _, in := range n.Inputs {
		if private.Named(string(g.raw[at:in.start])) || private.Named(string(in.Raw)) {
			return true
		}
		at = in.end
	}
	return private.Named(string(g.raw[at:n.end]))
}
