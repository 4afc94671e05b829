package storetest

// Dir makes etcd keep its data in a folder that outlives the test.
//
// Deprecated: Use Launch, which takes a folder.
func Dir(dir string) Option { return func(s *settings) { s.dir = dir } }
