import { describeStreamsOf } from "../support/matrix/streams-of-version.ts";

describeStreamsOf("2.12");
