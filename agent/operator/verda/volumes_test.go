package verda

import "testing"

func TestExportFallsBackToThePseudoPath(t *testing.T) {
	const usual = "nfs.fin-02.datacrunch.io:/models-1"
	for _, c := range []struct{ kind, mount, path, want string }{
		{"NVMe_Shared", "mount -t nfs host.test:/given /mnt", "/models-1", "host.test:/given"},
		{"NVMe_Shared", "", "/models-1", usual},
		{"NVMe_Shared", "mount -t nfs nfs.fin-02.datacrunch.io:models-1 /mnt", "models-1", usual},
		{"NVMe_Shared", "", "", ""},
		{"NVMe_Shared", "", "/my models", ""},
		{"NVMe_Shared", "", "/a;b", ""},
		{"NVMe", "", "/models-1", ""},
	} {
		if got := (volumeJSON{Type: c.kind, Location: "FIN-02", Mount: c.mount, Path: c.path}).volume().Export; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
