package sketch

import (
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
)

func (s *Server) getSystemStats(w http.ResponseWriter, _ *http.Request) {
	total, free := memory()
	writeJSON(w, http.StatusOK, comfy.SystemStats{
		System: comfy.SystemInfo{
			OS: "posix", RAMTotal: total, RAMFree: free, ComfyUIVersion: Version,
			PythonVersion: "none", PyTorchVersion: "none", Argv: append([]string{"sketch"}, s.cfg.Args...),
		},
		Devices: []comfy.Device{{Name: "sketch CPU", Type: "cpu", VRAMTotal: total, VRAMFree: free, TorchVRAMTotal: total, TorchVRAMFree: free}},
	}.Encode())
}

// memory is the machine's memory in bytes, 0 where the system does not say.
func memory() (total, free int64) {
	raw, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, 0
	}
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		kb, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil {
			continue
		}
		switch fields[0] {
		case "MemTotal:":
			total = kb << 10
		case "MemAvailable:":
			free = kb << 10
		}
	}
	return total, free
}
