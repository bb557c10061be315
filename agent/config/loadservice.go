package config

// LoadService is Load for an installed service, whose environment comes from its environment file.
// The values say so, which keeps them out of the command line of a unit generated from them.
func LoadService(flags map[string]string, environ []string) (*Values, error) {
	v, err := Load(flags, environ)
	if err != nil {
		return nil, err
	}
	for _, rows := range [][]Value{v.rows, v.Credentials} {
		for i := range rows {
			if rows[i].Origin == FromEnv {
				rows[i].Origin = FromEnvFile
			}
		}
	}
	return v, nil
}
