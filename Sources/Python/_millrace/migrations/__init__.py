"""Read what earlier releases have stored. No other module asks which release wrote something."""
