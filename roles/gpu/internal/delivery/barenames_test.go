package delivery_test

import "testing"

func TestPreviewsNamedByBareStringsAreKept(t *testing.T) {
	const output = `{"result":["mesh.glb",{"sky":"maps/sky.hdr [temp]"},"temp/bg.png",null],"text":["missing.glb","../output/a.txt","A sentence."]}`
	w := newWorld(t)
	j := w.newJob().write("9", "temp/mesh.glb", "mesh", "temp/maps/sky.hdr", "sky", "temp/bg.png", "bg", "temp/scratch.bin", "unnamed")
	if got := j.report("9", output); got != output {
		t.Errorf("reported as %s", got)
	}
	w.wantFiles(map[string]string{"temp/mesh.glb": "mesh", "temp/maps/sky.hdr": "sky", "temp/bg.png": "bg"})
}

func TestBareNameFollowsARenamedPreview(t *testing.T) {
	w := newWorld(t)
	w.newJob().write("9", "temp/mesh_00001_.glb", "first").report("9", `{"result":["mesh_00001_.glb"]}`)
	got := w.newJob().write("9", "temp/mesh_00001_.glb", "second").report("9", `{"result":["mesh_00001_.glb","temp/mesh_00001_.glb"]}`)
	if want := `{"result":["mesh_00002_.glb","temp/mesh_00002_.glb"]}`; got != want {
		t.Errorf("reported as %s, want %s", got, want)
	}
	w.wantFiles(map[string]string{"temp/mesh_00001_.glb": "first", "temp/mesh_00002_.glb": "second"})
}
