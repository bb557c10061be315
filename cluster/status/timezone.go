package status

import "github.com/ahelme/comfyume/cluster"

// TimeZone loads the workshop's time zone, which is unset if the instructor has not chosen one.
func (v View) TimeZone() cluster.TimeZone { return cluster.TimeZoneNamed(v.Head.TimeZone) }
