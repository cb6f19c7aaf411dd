package differences

// flatPathStore tells a user which stores have recorded flat paths for a sink.
const flatPathStore = "a store in which an earlier release ran this sink"
