package templates

import (
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

var offerLabels = map[FieldRole]string{
	RoleStartImage: "Optional start image", RoleEndImage: "Optional end image", RoleImage: "Optional images", RoleAudio: "Optional audio",
}

// withOffers adds a field for each role among a template's optional files, so that the instructor can keep or remove
// them. The role's first socket identifies the field.
func (f Form) withOffers(raw []byte, info *workflow.ObjectInfo) Form {
	nodes, _ := saved.ExactPrompt(raw, info) // If it fails, so does the next step.
	g, err := workflow.ParseGraph(rawjson.Encode(nodes))
	if err != nil {
		return f
	}
	for _, o := range slices.CompactFunc(OptionalFiles(raw, g, info, nil), func(a, b OptionalFile) bool { return a.Role == b.Role }) {
		socket := o.Loader.Sockets[0]
		f.Fields = append(f.Fields, Field{
			Node: socket.Node, Widget: socket.Name, Label: offerLabels[o.Role], NodeName: "Add button on Film", Kind: o.Kind, Role: o.Role, Optional: true, isOffer: true,
		})
	}
	return f
}

func (f Form) withoutOffers() Form {
	f.Fields = slices.DeleteFunc(slices.Clone(f.Fields), func(field Field) bool { return field.isOffer })
	return f
}

// Permitted returns the optional files that a template's form allows. An edited one allows only the roles that it lists,
// and may name them.
func (f Form) Permitted(files []OptionalFile) (permitted []OptionalFile) {
	for _, o := range files {
		at := slices.IndexFunc(f.Fields, func(field Field) bool { return field.isOffer && field.Role == o.Role })
		if at >= 0 && f.Fields[at].Label != offerLabels[o.Role] {
			o.Name = f.Fields[at].Label
		}
		if at >= 0 || f.Source != FormEdited {
			permitted = append(permitted, o)
		}
	}
	return permitted
}
